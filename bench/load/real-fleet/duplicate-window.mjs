/** Sets the duplicate window of a generated fleet's readings. */
import { JetStreamApi } from "../../../dist/src/office/manager/api.js";
import { connectOffice } from "./phases.mjs";

/** @param {{ dir: string }} job @param {number} seconds */
export async function setDuplicateWindow({ dir }, seconds) {
  const office = await connectOffice(dir);
  const api = new JetStreamApi(office, { timeout: 60_000 });
  const { config } = await api.existingStream("READINGS");
  await api.updateStream({ ...config, duplicate_window: seconds * 1e9 });
  await office.close();
}
