# Components for the OpenAPI description of guarded routes with the default options. Refer to them:
#   parameters: [{ $ref: 'openapi.yaml#/components/parameters/IdempotencyKey' }]
#   responses: { '409': { $ref: 'openapi.yaml#/components/responses/Idempotency409' } }
# Written by `npm run docs:openapi`.
openapi: "3.1.0"
info:
  title: "effectively-once"
  version: "0.7.0"
paths: {}
components:
  parameters:
    IdempotencyKey:
      name: "Idempotency-Key"
      in: "header"
      required: true
      description: "One key for each intent, the same in every retry: a random UUID, not a counter or a date. Quoted or bare. A repeat is recognised for 30 days, and runs again after that. For 1 day it gets the first response."
      schema:
        type: "string"
        minLength: 1
        maxLength: 257
  headers:
    IdempotentReplayed:
      description: "Present on the response to a retry."
      schema:
        type: "string"
        enum: ["true"]
    IdempotencyRetention:
      description: "Seconds for which a repeat of this request is still recognised. A later repeat runs again."
      schema:
        type: "integer"
        minimum: 0
  responses:
    Accepted:
      description: "The work continues. GET the Location for its status."
      headers:
        Location:
          required: true
          schema:
            type: "string"
        Retry-After:
          description: "Seconds to wait before a retry."
          schema:
            type: "integer"
            minimum: 1
        Idempotency-Retention:
          description: "Seconds for which a repeat of this request is still recognised. A later repeat runs again."
          schema:
            type: "integer"
            minimum: 0
      content:
        application/json:
          schema:
            $ref: "#/components/schemas/OperationStatus"
    Idempotency400:
      description: "- `IDEMPOTENCY_KEY_MISSING`: the request has no idempotency key.\n- `IDEMPOTENCY_KEY_INVALID`: the key is refused; `reason` says why."
      content:
        application/problem+json:
          schema:
            $ref: "#/components/schemas/IdempotencyProblem"
    Idempotency409:
      description: "- `OPERATION_IN_PROGRESS`: the first request still runs. Retry with the same key.\n- `RESULT_UNAVAILABLE`: the operation completed, and its response is no longer stored. Do not send a new key.\n- `OUTCOME_UNKNOWN`: a call to another service may have taken effect. Do not send a new key.\n- `OPERATION_PARKED`: the operation waits for an operator. Do not send a new key.\n- `NOT_APPLIED`: an operator has ended the operation as not applied. Use a new key."
      headers:
        Retry-After:
          description: "Seconds to wait before a retry."
          schema:
            type: "integer"
            minimum: 1
        Idempotency-Retention:
          description: "Seconds for which a repeat of this request is still recognised. A later repeat runs again."
          schema:
            type: "integer"
            minimum: 0
      content:
        application/problem+json:
          schema:
            $ref: "#/components/schemas/IdempotencyProblem"
    Idempotency422:
      description: "- `IDEMPOTENCY_KEY_REUSED`: the key was used with another request."
      content:
        application/problem+json:
          schema:
            $ref: "#/components/schemas/IdempotencyProblem"
    Idempotency503:
      description: "The operation may or may not have taken place. Retry with the same key."
      headers:
        Retry-After:
          description: "Seconds to wait before a retry."
          schema:
            type: "integer"
            minimum: 1
        Idempotency-Retention:
          description: "Seconds for which a repeat of this request is still recognised. A later repeat runs again."
          schema:
            type: "integer"
            minimum: 0
      content:
        application/problem+json:
          schema:
            $ref: "#/components/schemas/IdempotencyProblem"
  schemas:
    IdempotencyProblem:
      type: "object"
      required: ["type", "title", "status", "detail", "retryable", "safe_new_key", "operation_state"]
      properties:
        type:
          type: "string"
        title:
          type: "string"
        status:
          type: "integer"
        detail:
          type: "string"
        code:
          type: "string"
        retryable:
          type: "boolean"
        safe_new_key:
          type: "boolean"
        operation_state:
          type: "string"
          enum: ["not-started", "in-progress", "completed", "not-applied", "parked", "unknown", "not-found"]
        differences:
          type: ["array", "null"]
          items:
            type: "string"
          description: "With showDifferences, the paths of the fields that differ; null if they are not known."
        reason:
          type: "string"
          enum: ["malformed", "multiple", "too-long", "weak"]
        operation_ref:
          type: "string"
          pattern: "^op_2?[A-Za-z0-9_-]{22}$"
        resource:
          type: "string"
    OperationStatus:
      type: "object"
      required: ["state"]
      properties:
        operation_ref:
          type: "string"
          pattern: "^op_2?[A-Za-z0-9_-]{22}$"
        state:
          type: "string"
          enum: ["in-progress", "completed", "unknown", "not-found"]
        location:
          type: "string"
          description: "The address of this status."
        resource:
          type: "string"
          description: "The name or address of the thing that was created."
        result:
          type: "object"
          required: ["status", "headers"]
          properties:
            status:
              type: "integer"
            headers:
              type: "object"
              additionalProperties:
                type: "string"
            body: {}
            body_base64:
              type: "string"
