/** Help texts that more than one command shows. */

/** The help for templates in bodies, subjects and headers. */
export const TEMPLATE_HELP = `
A function in {{ and }} is replaced anew in each message's body and headers:

  frond pub readings.boiler --count 5 '{"n": {{Count}}, "at": "{{TimeStamp}}"}'
  frond pub orders.new -H 'Nats-Msg-Id:{{ID}}' '{{Random 20 40}}'

  Count            a counter that grows by 1 with each message
  ID               22 letters and digits that differ in every message
  Random A B       between A and B random letters and digits
  Time             the time of day, such as 3:04PM
  TimeStamp        the date and time, as RFC 3339 writes them
  Unix             the Unix time in seconds
  UnixNano         the Unix time in nanoseconds`;

/** The help for `frond reply`. */
export const REPLY_HELP = `
In --command, {{0}}, {{1}} and so on stand for the tokens of the request's subject. This answers
a request on disk.home with the size of /home:

  frond reply 'disk.*' --command 'du -sh /{{1}}'

A token or body stays inside its argument. Write -- before an argument that could begin with a dash.
The program also finds the request in NATS_REQUEST_SUBJECT and NATS_REQUEST_BODY. In the script of
sh -c, use only these variables, because the shell would run inserted text.
A fleet's request fails if the program fails, and is not begun after its deadline.
${TEMPLATE_HELP}
  Request          the body of the request, also as {{.Request}}`;
