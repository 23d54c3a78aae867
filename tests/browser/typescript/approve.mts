// Reads a review and approves it, with the types that openapi-typescript has generated. Its argument is the console's address.

import createClient from "openapi-fetch";
import type { paths } from "./konfidence.js";

declare const process: { argv: string[] };

const client = createClient<paths>({ baseUrl: `${process.argv[2]}/konfidence/v1` });
const params = { path: { project: "shop", name: "postgres", landscape: "prod" } };

const waiting = await client.GET("/projects/{project}/apps/{name}/stages/{landscape}/candidates", { params });
const review = waiting.data?.candidates[0];
if (!review) throw new Error(waiting.error?.detail ?? "nothing waits");
console.log(review.title);
for (const { key, change } of review.configuration?.keys ?? []) console.log(key, change);

const body = { version: review.version, comment: "The data is migrated." };
const approval = await client.POST("/projects/{project}/apps/{name}/stages/{landscape}/approve", { params, body });
if (approval.error) throw new Error(approval.error.detail);
console.log("approved by", approval.data.object.status?.approval?.approvedBy);
