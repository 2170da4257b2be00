# docker build --platform linux/amd64 --build-context feed=$HOME/feed -t mosaik-service-1:1 .
# Name the platform of the machines that will run the image: linux/amd64 or linux/arm64.

# The build context "feed", a directory with the MosaikNet packages, replaces this empty stage.
FROM scratch AS feed

# The SDK runs on the builder's own processor, and compiles for the target.
FROM --platform=$BUILDPLATFORM mcr.microsoft.com/dotnet/sdk:11.0 AS build
ARG TARGETARCH
WORKDIR /src
# The packages and the CLI have their own layers, which an edit of the code does not rebuild.
COPY *.csproj *.props *.targets *.[Cc]onfig global*.json packages*.json ./
RUN --mount=from=feed,target=/feed dotnet restore "PROJECT_NAME.csproj" -a $TARGETARCH -p:PublishReadyToRun=true -p:RestoreAdditionalProjectSources=/feed
# The CLI gets the same version as the service's packages. On Linux, "dotnet tool install" rejects -a and writes a launcher for the builder's
# processor, so a variable selects the target's package, and a script replaces the launcher. The SDK may make the files readable only for root.
# An empty feed is not added as a source, because the command rejects --add-source beside a package source mapping.
RUN --mount=from=feed,target=/feed version=$(sed -n 's|.*"MosaikNet/\([^"]*\)".*|\1|p' obj/project.assets.json | head -n 1) \
    && DOTNET_RUNTIME_ID=linux-$(echo $TARGETARCH | sed s/amd64/x64/) dotnet tool install MosaikNet.Cli --tool-path /tools $([ -z "$(ls -A /feed)" ] || echo --add-source /feed) \
        --version "${version:?the project must reference a MosaikNet package}" \
    && for cli in $(find /tools -name Mosaik.Cli.dll); do rm /tools/mosaik && printf '#!/bin/sh\nexec dotnet %s "$@"\n' $cli >/tools/mosaik; done \
    && find /tools -name '*.nupkg' -delete && chmod -R a+rX /tools && chmod a+x /tools/mosaik && mkdir /data
COPY . .
# ReadyToRun precompiles the code, so that a new replica starts warm.
RUN --mount=from=feed,target=/feed dotnet publish "PROJECT_NAME.csproj" -a $TARGETARCH -p:PublishReadyToRun=true -p:RestoreAdditionalProjectSources=/feed -o /app

# This image has the time zones. Alpine and chiseled images have them only in their "-extra" variants.
# The stage runs no command, so that a build for another platform needs no emulator.
FROM mcr.microsoft.com/dotnet/aspnet:11.0
# A new Docker volume takes the owner of this directory.
COPY --from=build --chown=1654:1654 /data /data
COPY --from=build /tools /tools
COPY --from=build /app /app
ENV PATH=$PATH:/tools
WORKDIR /app
USER 1654:1654
EXPOSE 8080 7001/udp
ENTRYPOINT ["dotnet", "PROJECT_NAME.dll"]
