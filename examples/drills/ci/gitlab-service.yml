# For a PostgreSQL extension, or an image that is based on Alpine. The drill then skips the windows that restart the database.
# On GitHub, a service with `ports: ['5432:5432']` is at localhost and needs no --allow-host, unless the job runs in a container.
drill:
  image: node:26
  services:
    - name: postgres:17
      alias: database
  variables:
    POSTGRES_DB: drill
    POSTGRES_PASSWORD: drill
    DATABASE_URL: postgres://postgres:drill@database:5432/drill
  script:
    - npm ci
    - npx --no effectively-once drill ./orders.drill.ts --allow-host database
