/** The types of the functions that supply a leaf remote's secrets. */

/** Returns a current token, password or `.creds` text. It is called before each connection attempt. */
export type SecretFunction = () => string | Promise<string>;

export type SecretName = "token" | "password" | "credentials";

export type SecretFunctions = { readonly [Name in SecretName]?: SecretFunction };
