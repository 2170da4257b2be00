using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Mosaik.Collections;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Hosting.Tests;

/// <summary>The mistakes in keyed nodes, recurring jobs and settings that stop the start of a host.</summary>
public sealed class StrictHostTests : ClusterHosts
{
    private static readonly string[] Production = ["Key=0123456789abcdef0123456789abcdef", "Listen=127.0.0.1:0", "Networks:audit:Listen=127.0.0.1:0"];

    [Theory, InlineData("StrictnessLevel", "3"), InlineData("strictnesslevel", "0"), InlineData("Networks:audit:StrictnessLevel", "")]
    public async Task The_removed_level_is_refused(string key, string value)
    {
        var error = await Assert.ThrowsAsync<MosaikConfigurationException>(() => StartAsync("Development", static builder => AddAudit(AddShop(builder)), $"{key}={value}"));
        Assert.Equal($"Mosaik:{key}", error.Property, ignoreCase: true);
        Assert.Contains("Delete the setting", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_keyed_node_needs_its_own_settings()
    {
        var error = await Assert.ThrowsAsync<MosaikConfigurationException>(() => StartAsync("Production", Add, Production));
        Assert.All(["Key", "Replicas"], key => Assert.Contains($"Mosaik:Networks:audit:{key} is missing", error.Message, StringComparison.Ordinal));

        static void Add(IHostApplicationBuilder builder)
        {
            builder.Services.AddKeyedMosaik("audit", configure: Hosts.FastShutdown).AddMap<int, int>("entries"); // starts before the default node
            AddShop(builder);
        }
    }

    [Fact]
    public async Task A_keyed_node_runs_in_Development_without_settings()
    {
        using var host = await StartAsync("Development", static builder => AddAudit(AddShop(builder)).AddMap<int, int>("entries"));
        await Get<Map<int, int>>(host).SetAsync(1, 42);
        Assert.Equal((Groups.Safety.Majority(1), DatumFormat.Json()), (GetAudit(host).Groups.DefaultSafety, GetAudit(host).Groups.Context.DefaultFormat));
    }

    [Fact]
    public async Task An_ambiguous_recurring_job_stops_the_start()
    {
        var error = await Assert.ThrowsAsync<ArgumentException>(() => StartAsync("Development", Add));
        Assert.Contains("MON-FRI here", error.Message, StringComparison.Ordinal);

        static void Add(IHostApplicationBuilder builder) => AddShop(builder).AddWorkQueue<string>("reports").AddRecurringJob("weekdays", "0 0 6 ? * 1-5", static _ => "report");
    }

    [Theory]
    [InlineData("Name=any"), InlineData("Format=Json")]
    public async Task The_format_of_a_cluster_does_not_prevent_adoption(string setting)
    {
        using var host = await StartAsync("Production", static builder => AddShop(builder).AddConsumer<int>(), [.. Production[..2], setting]);
        await using var console = await Network.StartAsync(
            "shop", Hosts.FastShutdown(new() { Key = Production[0][4..], Format = DatumFormat.Postcard, Peers = [Hosts.AddressOf(host)], BindAddresses = [new(System.Net.IPAddress.Loopback, 0)] }));
        var producer = console.Streams.Produce<int>();
        await BusyMachine.UntilAsync(() => producer.Consumers.Count == 1);
    }

    private static MosaikBuilder AddAudit(MosaikBuilder mosaik) => mosaik.Services.AddKeyedMosaik("audit", configure: Hosts.FastShutdown);

    private static Network GetAudit(IHost host) => host.Services.GetRequiredKeyedService<Network>("audit");
}
