# Components for the OpenAPI description of guarded routes. Refer to them:
#   parameters: [{ $ref: 'openapi.yaml#/components/parameters/IdempotencyKey' }]
openapi: 3.1.0
info: { title: effectively-once, version: 0.2.0 }
paths: {}
components:
  parameters:
    IdempotencyKey:
      name: Idempotency-Key
      in: header
      required: true
      description: >-
        One key for each intent, the same in every retry: a random UUID, not a counter or a date. Quoted or bare.
        A repeat is recognised for 30 days, and the header Idempotency-Retention has the seconds that are left.
        For 24 hours it gets the first response, then 409 RESULT_UNAVAILABLE with the resource. After the 30 days it runs again.
      schema: { type: string, minLength: 1, maxLength: 257 }
  headers:
    IdempotentReplayed:
      description: Present on the response to a retry.
      schema: { type: string, enum: ["true"] }
    IdempotencyRetention:
      description: Seconds for which a repeat of this request is still recognised. A later repeat runs again.
      schema: { type: integer, minimum: 0 }
  responses:
    Accepted:
      description: The work continues. GET the Location for its OperationStatus.
      headers:
        Location: { required: true, schema: { type: string } }
        Idempotency-Retention: { $ref: "#/components/headers/IdempotencyRetention" }
      content:
        application/json:
          schema: { $ref: "#/components/schemas/OperationStatus" }
  schemas:
    IdempotencyProblem:
      type: object
      required: [type, title, status, detail, retryable, safe_new_key, operation_state]
      properties:
        type: { type: string }
        title: { type: string }
        status: { type: integer }
        detail: { type: string }
        code: { type: string }
        retryable: { type: boolean }
        safe_new_key: { type: boolean }
        operation_state:
          type: string
          enum: [not-started, in-progress, completed, not-applied, parked, unknown, not-found]
        differences:
          {
            type: [array, "null"],
            items: { type: string },
            description: "With showDifferences, the paths of the fields that differ; null if they are not known",
          }
        reason: { type: string, enum: [malformed, multiple, too-long, weak] }
        operation_ref: { type: string, pattern: "^op_2?[A-Za-z0-9_-]{22}$" }
        resource: { type: string }
    OperationStatus:
      type: object
      required: [state]
      properties:
        operation_ref: { type: string, pattern: "^op_2?[A-Za-z0-9_-]{22}$" }
        state: { type: string, enum: [in-progress, completed, unknown, not-found] }
        location: { type: string, description: The address of this status. }
        resource: { type: string, description: The name or address of the thing that was created. }
        result:
          type: object
          required: [status, headers]
          properties:
            status: { type: integer }
            headers: { type: object, additionalProperties: { type: string } }
            body: {}
            body_base64: { type: string }
