# docker build --build-context feed=$HOME/feed -t mosaik-service-1:1 .

# The build context "feed", a directory with the MosaikNet packages, replaces this empty stage.
FROM scratch AS feed

FROM ubuntu:24.04 AS build
RUN apt-get update && apt-get install -y --no-install-recommends ca-certificates dotnet-sdk-10.0
WORKDIR /src
COPY . .
RUN --mount=from=feed,target=/feed dotnet publish "PROJECT_NAME.csproj" -o /app -p:RestoreAdditionalProjectSources=/feed
# The CLI gets the same version as the service's packages. The SDK may make it executable only for root.
RUN --mount=from=feed,target=/feed dotnet tool install MosaikNet.Cli --tool-path /tools --add-source /feed \
    --version "$(sed -n 's|.*"MosaikNet/\([^"]*\)".*|\1|p' "/app/PROJECT_NAME.deps.json" | head -n 1)" \
    && find /tools -name '*.nupkg' -delete && chmod -R a+rX /tools

FROM ubuntu:24.04
RUN apt-get update && apt-get install -y --no-install-recommends ca-certificates aspnetcore-runtime-10.0 && rm -rf /var/lib/apt/lists/*
# A new Docker volume takes the owner of this directory.
RUN install -d -o 1654 -g 1654 /data
COPY --from=build /tools /tools
COPY --from=build /app /app
ENV PATH=$PATH:/tools ASPNETCORE_HTTP_PORTS=8080 DOTNET_RUNNING_IN_CONTAINER=true
WORKDIR /app
USER 1654:1654
EXPOSE 8080 7001/udp
ENTRYPOINT ["dotnet", "PROJECT_NAME.dll"]
