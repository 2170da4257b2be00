using System.Net;
using System.Net.Http.Headers;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text.Json.Nodes;
using Mosaik.Groups.Driver.Ports;

namespace Mosaik.Hosting.Driver.Records;

/// <summary>
/// Keeps the cluster id in a ConfigMap of the pod's namespace. The kubelet passes it to later containers as <c>Mosaik__ClusterId</c>, so a
/// start never depends on this class or on the API server.
/// </summary>
/// <remarks>
/// The pods create the ConfigMap, because every render, upgrade or rollback could reset an object of the chart. They use server-side apply,
/// because a role can restrict only that way of creating an object to one name.
/// </remarks>
internal sealed class ConfigMapClusterRecord(string name, Uri apiServer, string accountDirectory) : IClusterRecord
{
    private const int MaxResponseBytes = 64 * 1024;

    private static readonly TimeSpan RequestTimeout = TimeSpan.FromSeconds(20);

    public string Description => $"the ConfigMap {name}";

    public async Task WriteAsync(Guid id, bool replaces, CancellationToken cancellationToken)
    {
        var trust = new X509ChainPolicy { TrustMode = X509ChainTrustMode.CustomRootTrust, RevocationMode = X509RevocationMode.NoCheck };
        try
        {
            trust.CustomTrustStore.ImportFromPemFile(Path.Combine(accountDirectory, "ca.crt"));
            using var handler = new SocketsHttpHandler { UseProxy = false, AllowAutoRedirect = false, SslOptions = { CertificateChainPolicy = trust } };
            using var client = new HttpClient(handler) { Timeout = RequestTimeout, MaxResponseContentBufferSize = MaxResponseBytes };
            client.DefaultRequestHeaders.Authorization = new("Bearer", await ReadAsync("token").ConfigureAwait(false));

            // Each id has its own field manager, so the server answers another id with a conflict, unless it is forced.
            var space = await ReadAsync("namespace").ConfigureAwait(false);
            var url = new Uri(
                apiServer, $"/api/v1/namespaces/{space}/configmaps/{Uri.EscapeDataString(name)}?fieldManager=mosaik-{id}&force={(replaces ? "true" : "false")}");
            using var content = new StringContent(CreateManifest(id), new MediaTypeHeaderValue("application/apply-patch+yaml"));
            using var response = await client.PatchAsync(url, content, cancellationToken).ConfigureAwait(false);
            if (replaces || response.StatusCode != HttpStatusCode.Conflict)
                response.EnsureSuccessStatusCode();
        }
        catch (Exception error) when (error is HttpRequestException or SocketException or UnauthorizedAccessException or CryptographicException or FormatException
            || (error is OperationCanceledException && !cancellationToken.IsCancellationRequested))
        {
            throw new IOException(error.GetBaseException().Message, error);
        }

        async Task<string> ReadAsync(string file) => (await File.ReadAllTextAsync(Path.Combine(accountDirectory, file), cancellationToken).ConfigureAwait(false)).Trim();
    }

    private string CreateManifest(Guid id) => new JsonObject
    {
        ["apiVersion"] = "v1",
        ["kind"] = "ConfigMap",
        ["metadata"] = new JsonObject { ["name"] = name },
        ["data"] = new JsonObject { ["clusterId"] = $"{id}" },
    }.ToJsonString();
}
