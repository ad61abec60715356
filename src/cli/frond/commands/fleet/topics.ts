/** Recognises an MQTT topic where a command expects a subject. A NATS subject may contain a slash too. */
import { latin1ToUtf8, utf8ToLatin1 } from "../../../../core/index.ts";
import { parseFilter, subjectMeantBy } from "../../../../mqtt/messages/topic.ts";
import { shellWord } from "../../text/shell-words.ts";

/** The subject of a topic or topic filter. Null if `text` is neither. */
export function topicSubject(text: string): string | null {
  const filter = parseFilter(utf8ToLatin1(text));
  return filter && latin1ToUtf8(filter.subject);
}

/** Names the subject to use, if no MQTT client can subscribe to `subject` because of its slashes. */
export function topicAdvice(subject: string): string | null {
  const meant = subject.includes("/") ? subjectMeantBy(utf8ToLatin1(subject)) : null;
  if (meant === null) return null;
  return `To reach the MQTT topic ${subject}, use the subject ${shellWord(latin1ToUtf8(meant))}`;
}
