using System.Collections.Concurrent;
using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text.Json.Nodes;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Mosaik.Collections;
using Mosaik.Hosting.Driver.Records;
using Mosaik.Networking;

namespace Mosaik.Hosting.Tests;

/// <summary>The record in which a deployment keeps its cluster id outside the volumes, and the setting <c>WaitForPeers</c>.</summary>
public sealed class ClusterRecordTests : IDisposable
{
    private static readonly Guid First = new("01900000-0000-7000-8000-000000000001"), Second = new("01900000-0000-7000-8000-000000000002");

    private readonly string _root = Directory.CreateTempSubdirectory("mosaik-record").FullName;

    private string Record => Path.Combine(_root, "cluster-id");

    private string Volume => Path.Combine(_root, "data");

    public void Dispose() => Directory.Delete(_root, recursive: true);

    [Theory, InlineData("", true), InlineData("false", false)]
    public async Task A_host_waits_for_its_peers_by_default(string setting, bool expected)
    {
        using var host = Build(variable: null, $"WaitForPeers={setting}");
        await host.StartAsync();
        Assert.Equal(expected, host.Services.GetRequiredService<Network>().Groups.Context.WaitForPeers);
        await host.StopAsync();
    }

    [Fact, Slow]
    public async Task A_node_without_its_volume_starts_empty_only_after_the_record_is_deleted()
    {
        await WriteAndRecordAsync();
        var recorded = await File.ReadAllTextAsync(Record);
        Directory.Delete(Volume, recursive: true);
        using (var host = Build(Record))
        {
            await host.StartAsync();
            var stock = host.Services.GetRequiredService<Map<string, int>>();
            await BusyMachine.UntilAsync(() => stock.MissingVoters?.Contains($"remove the file {Record}", StringComparison.Ordinal) == true);
            Assert.False(host.Services.GetRequiredService<Network>().CheckReadiness().IsReady);
            await host.StopAsync();
        }

        File.Delete(Record);
        await WriteAndRecordAsync();
        Assert.NotEqual(recorded, await File.ReadAllTextAsync(Record));
    }

    [Fact]
    public async Task A_file_of_the_first_version_is_read()
    {
        File.Copy(Repository.Vectors("cluster-record-1.txt"), Record);
        using var host = Build(Record);
        await host.StartAsync();
        Assert.Equal(First, host.Services.GetRequiredService<Network>().Groups.Context.ClusterId);
        await host.StopAsync();
    }

    // The kubelet reads the ConfigMap, so the chart must keep its name and its key.
    [Fact]
    public void The_chart_reads_a_ConfigMap_of_the_first_version()
    {
        var stored = JsonNode.Parse(File.ReadAllText(Repository.Vectors("cluster-record-1.json")))!;
        var (key, id) = Assert.Single(stored["data"]!.AsObject());
        var chart = File.ReadAllText(Repository.PathOf("src", "Mosaik.Templates", "templates", "mosaik-service", "chart", "templates", "_helpers.tpl"));
        Assert.Contains(
            $"Mosaik__ClusterId, valueFrom: {{ configMapKeyRef: {{ name: {stored["metadata"]!["name"]}, key: {key},",
            chart.Replace("{{ .Release.Name }}", "shop", StringComparison.Ordinal), StringComparison.Ordinal);
        Assert.Equal($"{First}", $"{id}");
    }

    [Fact, Slow]
    public async Task A_record_that_cannot_be_written_is_reported()
    {
        using var host = Build(Record);
        _ = host.Services.GetRequiredService<Network>();
        Directory.CreateDirectory(Record);
        await host.StartAsync();
        await BusyMachine.UntilAsync(() => LacksClusterId(host));
        await host.StopAsync();
    }

    [Theory, InlineData("cluster-id"), InlineData("unmounted/cluster-id")]
    public async Task An_unreadable_record_fails_the_start(string path)
    {
        await File.WriteAllTextAsync(Record, "damaged");
        using var host = Build(Path.Combine(_root, path));
        var error = await Assert.ThrowsAsync<MosaikConfigurationException>(() => host.StartAsync());
        Assert.StartsWith("MOSAIK_CLUSTER_RECORD names the file", error.Message, StringComparison.Ordinal);
        Assert.False(Directory.Exists(Volume));
    }

    [Fact]
    public async Task Only_a_configured_id_replaces_the_recorded_one()
    {
        var file = new FileClusterRecord(Record);
        await file.WriteAsync(First, replaces: false, CancellationToken.None);
        await file.WriteAsync(Second, replaces: false, CancellationToken.None);
        Assert.Equal($"{First}", file.Read());
        await file.WriteAsync(Second, replaces: true, CancellationToken.None);
        Assert.Equal($"{Second}", file.Read());
        Assert.Equal([Record], Directory.GetFiles(_root));
    }

    [Fact]
    public async Task The_ConfigMap_is_applied_with_the_token_and_only_to_the_trusted_server()
    {
        using var certificate = CreateCertificate();
        using var otherCertificate = CreateCertificate();
        var (requests, status) = (new ConcurrentQueue<string>(), 201);
        var builder = WebApplication.CreateEmptyBuilder(new());
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel => kestrel.Listen(IPAddress.Loopback, 0, listen => listen.UseHttps(certificate)));
        await using var server = builder.Build();
        server.Run(async context =>
        {
            var (request, body) = (context.Request, await JsonNode.ParseAsync(context.Request.Body));
            requests.Enqueue($"{request.Method} {request.Path}{request.QueryString} {request.Headers.Authorization} {body?["data"]?["clusterId"]}");
            context.Response.StatusCode = status;
        });
        await server.StartAsync();
        await File.WriteAllTextAsync(Path.Combine(_root, "token"), "example\n");
        await File.WriteAllTextAsync(Path.Combine(_root, "namespace"), "team");
        await File.WriteAllTextAsync(Path.Combine(_root, "ca.crt"), otherCertificate.ExportCertificatePem());
        var record = new ConfigMapClusterRecord("shop-cluster-id", new(server.Urls.Single()), _root);
        await Assert.ThrowsAsync<IOException>(() => record.WriteAsync(First, replaces: false, CancellationToken.None));

        await File.WriteAllTextAsync(Path.Combine(_root, "ca.crt"), certificate.ExportCertificatePem());
        await record.WriteAsync(First, replaces: false, CancellationToken.None);
        Assert.Equal([$"PATCH /api/v1/namespaces/team/configmaps/shop-cluster-id?fieldManager=mosaik-{First}&force=false Bearer example {First}"], requests);
        status = 409; // another replica was first
        await record.WriteAsync(Second, replaces: false, CancellationToken.None);
        status = 403;
        var error = await Assert.ThrowsAsync<IOException>(() => record.WriteAsync(Second, replaces: false, CancellationToken.None));
        Assert.Contains("403", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_reset_connection_to_the_API_server_is_an_error_that_the_node_retries()
    {
        using var certificate = CreateCertificate();
        using var server = new ResettingServer();
        await File.WriteAllTextAsync(Path.Combine(_root, "token"), "example");
        await File.WriteAllTextAsync(Path.Combine(_root, "namespace"), "team");
        await File.WriteAllTextAsync(Path.Combine(_root, "ca.crt"), certificate.ExportCertificatePem());
        var record = new ConfigMapClusterRecord("shop-cluster-id", server.Url, _root);
        for (var i = 0; i < ResettingServer.Attempts; i++)
            await Assert.ThrowsAsync<IOException>(() => record.WriteAsync(First, replaces: false, CancellationToken.None));
    }

    private static bool LacksClusterId(IHost host) =>
        host.Services.GetRequiredService<Network>().Local.Findings.GetFindings().Any(static finding => finding.Code == "cluster-id-missing");

    private static X509Certificate2 CreateCertificate()
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var (request, names) = (new CertificateRequest("CN=api", key, HashAlgorithmName.SHA256), new SubjectAlternativeNameBuilder());
        names.AddIpAddress(IPAddress.Loopback);
        request.CertificateExtensions.Add(names.Build());
        using var certificate = request.CreateSelfSigned(DateTimeOffset.UtcNow.AddDays(-1), DateTimeOffset.UtcNow.AddDays(1));
        return X509CertificateLoader.LoadPkcs12(certificate.Export(X509ContentType.Pkcs12), password: null); // Windows cannot serve an ephemeral key
    }

    private async Task WriteAndRecordAsync()
    {
        using var host = Build(Record);
        await host.StartAsync();
        await host.Services.GetRequiredService<Map<string, int>>().SetAsync("apples", 3);
        await BusyMachine.UntilAsync(() => File.Exists(Record));
        Assert.Equal($"{host.Services.GetRequiredService<Network>().Groups.Context.Cluster.Id}\n", await File.ReadAllTextAsync(Record));
        Assert.False(LacksClusterId(host));
        await host.StopAsync();
    }

    private IHost Build(string? variable, params string[] settings)
    {
        var builder = Host.CreateEmptyApplicationBuilder(new());
        string[] all =
            ["Listen=127.0.0.1:0", "Key=a key that only the tests of records have", "Replicas=1", "Allow=TemporaryDirectory,NoPeers", $"DataDirectory={Volume}", .. settings];
        builder.Configuration.AddInMemoryCollection(
            all.Select(static setting => setting.Split('=', 2)).ToDictionary(static s => $"Mosaik:{s[0]}", static s => (string?)s[1]));
        builder.Configuration[ClusterRecords.Variable] = variable;
        builder.AddMosaikCluster("shop", Hosts.FastShutdown).AddMap<string, int>("stock");
        return builder.Build();
    }
}
