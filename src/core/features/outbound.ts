/** A message whose parts lie in different buffers, as those of a stored message do. */

const NO_BYTES: Uint8Array = new Uint8Array(0);

/**
 * A message to send, as four byte ranges. Senders reuse one instance, and the engine copies what
 * it keeps. An empty range means no reply subject or no headers.
 */
export class Outbound {
  subject = NO_BYTES;
  subjectStart = 0;
  subjectEnd = 0;
  reply = NO_BYTES;
  replyStart = 0;
  replyEnd = 0;
  header = NO_BYTES;
  headerStart = 0;
  headerEnd = 0;
  body = NO_BYTES;
  bodyStart = 0;
  bodyEnd = 0;
  /** The receiver fetches the message again if it is lost. */
  isExpendable = false;

  setSubject(bytes: Uint8Array, start = 0, end = bytes.length): this {
    this.subject = bytes;
    this.subjectStart = start;
    this.subjectEnd = end;
    return this;
  }

  setReply(bytes: Uint8Array = NO_BYTES, start = 0, end = bytes.length): this {
    this.reply = bytes;
    this.replyStart = start;
    this.replyEnd = end;
    return this;
  }

  setHeader(bytes: Uint8Array = NO_BYTES, start = 0, end = bytes.length): this {
    this.header = bytes;
    this.headerStart = start;
    this.headerEnd = end;
    return this;
  }

  setBody(bytes: Uint8Array = NO_BYTES, start = 0, end = bytes.length): this {
    this.body = bytes;
    this.bodyStart = start;
    this.bodyEnd = end;
    return this;
  }
}
