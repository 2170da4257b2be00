using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Mosaik.Collections;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Hosting.Tests;

/// <summary>Keyed nodes and recurring jobs, whose suspected mistakes are warnings by default, and stop the start at strictness level 1.</summary>
public sealed class StrictHostTests : ClusterHosts
{
    private static readonly string[] Production = ["Key=0123456789abcdef0123456789abcdef", "Listen=127.0.0.1:0", "Networks:audit:Listen=127.0.0.1:0"];

    [Theory]
    [InlineData("Name=any"), InlineData("StrictnessLevel=1", "Networks:audit:StrictnessLevel=0")]
    public async Task A_keyed_node_beside_a_cluster_warns_once_about_its_missing_settings(params string[] settings)
    {
        using var host = await StartAsync("Production", static builder => AddAudit(AddShop(builder)).AddMap<int, int>("entries"), [.. Production, .. settings]);
        _ = GetAudit(host).Collections.Map<int, int>("later");
        var warning = Assert.Single(FindWarnings());
        Assert.All(["Key", "Replicas", "DataDirectory"], key => Assert.Contains($"Mosaik:Networks:audit:{key} is missing", warning, StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_keyed_node_warns_about_its_quorum_only_when_it_opens_a_group()
    {
        using var host = await StartAsync("Production", static builder => AddAudit(AddShop(builder)), [.. Production, "Networks:audit:Allow=OpenNetwork"]);
        Assert.Empty(FindWarnings());
        _ = GetAudit(host).Collections.Map<int, int>("later");
        Assert.Contains("Replicas is missing", Assert.Single(FindWarnings()), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_keyed_node_without_a_cluster_has_no_safe_defaults()
    {
        using var host = await StartAsync(
            "Production", static builder => AddAudit(builder.Services.AddMosaik("shop", Hosts.FastShutdown)).AddMap<int, int>("entries"), [.. Production, "StrictnessLevel=1"]);
        Assert.Empty(FindWarnings());
    }

    [Theory]
    [InlineData("StrictnessLevel=1", false), InlineData("Networks:audit:StrictnessLevel=1", false), InlineData("Name=any", true)]
    public async Task Level_1_enforces_the_safe_defaults_of_a_keyed_node(string setting, bool isSetInCode)
    {
        var error = await Assert.ThrowsAsync<MosaikConfigurationException>(() => StartAsync("Production", Add, [.. Production, setting]));
        Assert.All(["Key", "Replicas"], key => Assert.Contains($"Mosaik:Networks:audit:{key} is missing", error.Message, StringComparison.Ordinal));

        void Add(IHostApplicationBuilder builder)
        {
            builder.Services.AddKeyedMosaik("audit", configure: Hosts.FastShutdown).AddMap<int, int>("entries"); // starts before the default node
            builder.AddMosaikCluster("shop", options => Hosts.FastShutdown(isSetInCode ? options with { StrictnessLevel = 1 } : options));
        }
    }

    [Fact]
    public async Task A_keyed_node_at_level_1_runs_in_Development_without_settings_and_keeps_its_format()
    {
        using var host = await StartAsync("Development", static builder => AddAudit(AddShop(builder)).AddMap<int, int>("entries"), "StrictnessLevel=1");
        await Get<Map<int, int>>(host).SetAsync(1, 42);
        Assert.Equal((Groups.Safety.Majority(1), DatumFormat.Postcard), (GetAudit(host).Groups.DefaultSafety, GetAudit(host).Groups.Context.DefaultFormat));
        Assert.Empty(FindWarnings());
    }

    [Fact]
    public async Task An_ambiguous_recurring_job_warns_by_default_and_stops_the_start_at_level_1()
    {
        using (await StartAsync("Development", Add))
            Assert.Single(Log.Warnings, static line => line.Contains("MON-FRI here", StringComparison.Ordinal));
        var error = await Assert.ThrowsAsync<ArgumentException>(() => StartAsync("Development", Add, "StrictnessLevel=1"));
        Assert.Contains("MON-FRI here", error.Message, StringComparison.Ordinal);

        static void Add(IHostApplicationBuilder builder) => AddShop(builder).AddWorkQueue<string>("reports").AddRecurringJob("weekdays", "0 0 6 ? * 1-5", static _ => "report");
    }

    [Theory]
    [InlineData("Name=any"), InlineData("Format=Json")]
    public async Task The_format_of_a_cluster_does_not_prevent_adoption(string setting)
    {
        using var host = await StartAsync("Production", static builder => AddShop(builder).AddConsumer<int>(), [.. Production[..2], setting]);
        await using var console = await Network.StartAsync(
            "shop", Hosts.FastShutdown(new() { Key = Production[0][4..], Peers = [Hosts.AddressOf(host)], BindAddresses = [new(System.Net.IPAddress.Loopback, 0)] }));
        var producer = console.Streams.Produce<int>();
        await BusyMachine.UntilAsync(() => producer.Consumers.Count == 1);
    }

    private static MosaikBuilder AddAudit(MosaikBuilder mosaik) => mosaik.Services.AddKeyedMosaik("audit", configure: Hosts.FastShutdown);

    private static Network GetAudit(IHost host) => host.Services.GetRequiredKeyedService<Network>("audit");

    private IEnumerable<string> FindWarnings() => Log.Warnings.Where(static line => line.Contains("AddKeyedMosaik", StringComparison.Ordinal));
}
