/** Whoever has an IPv6 address has all those that share its first half: for shares they are one. */
export function networkOf(address: string): string {
  if (!address.includes(":") || address.includes(".")) return address;
  const [head = [], tail = []] = address.split("::").map((part) => part.split(":").filter(Boolean));
  const between = Math.max(0, 8 - head.length - tail.length);
  return [...head, ...Array<string>(between).fill("0"), ...tail].slice(0, 4).join(":");
}
