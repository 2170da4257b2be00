using Microsoft.AspNetCore.DataProtection;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Mosaik.Collections;
using Mosaik.Jobs;
using Mosaik.Streams;

namespace Mosaik.Hosting.Tests;

/// <summary>A release that moves from postcard to the default format, and its rollback.</summary>
public sealed class SwitchingTests : ClusterHosts
{
    [Theory]
    [InlineData("cache", false), InlineData("stream", false), InlineData("cache", true)]
    public async Task Another_format_is_reported_and_halts_the_update_unless_it_was_chosen(string kind, bool isChosen)
    {
        using var old = await StartReleaseAsync(isPostcard: true, Add);
        using var next = await StartReleaseAsync(isPostcard: false, Add, [$"Peers={Hosts.AddressOf(old)}", .. isChosen ? ["Format=Json"] : (string[])[]]);
        var node = Get<Network>(next);
        await BusyMachine.UntilAsync(() => HasMismatch() && IsHalted() != isChosen);
        await (kind == "cache" ? Get<Cache<string, Sale>>(old).DisposeAsync() : Get<Producer<Sale>>(old).DisposeAsync());
        await BusyMachine.UntilAsync(() => !HasMismatch());
        Assert.False(IsHalted());

        using var rolledBack = await StartReleaseAsync(isPostcard: true, Add, $"Peers={Hosts.AddressOf(next)}");
        await BusyMachine.UntilAsync(HasMismatch);
        Assert.False(IsHalted());

        void Add(MosaikBuilder mosaik) => _ = kind == "cache" ? mosaik.AddCache<string, Sale>("sales") : mosaik.AddProducer<Sale>().AddConsumer<Sale>();
        bool HasMismatch() => node.Local.Findings.GetFindings().Any(static finding => finding.Code == "format-mismatch");
        bool IsHalted() => node.CheckReadiness() is { IsReady: false } result && result.Reasons.Any(static reason => reason.Contains("Mosaik:Format", StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_cluster_without_a_data_directory_reports_a_missing_cluster_id()
    {
        using var host = await StartReleaseAsync(isPostcard: false, static mosaik => mosaik.AddMap<string, int>("stock"), "Replicas=1", "Allow=NoPersistence");
        await BusyMachine.UntilAsync(() => Get<Network>(host).Local.Findings.GetFindings().Any(static finding => finding.Code == "cluster-id-missing"));
    }

    [Theory, Slow]
    [InlineData("Name=next"), InlineData("Format=Postcard")]
    public async Task Tables_queues_and_protection_keys_are_kept_with_either_format(string setting)
    {
        string[] settings = ["Replicas=1", "DataDirectory=data", "Allow=TemporaryDirectory"];
        string cookie;
        using (var old = await StartReleaseAsync(isPostcard: true, Add, settings))
        {
            await Get<Table<string, int>>(old).SetAsync("apple", 3);
            await Get<WorkQueue<string>>(old).EnqueueAsync("hello", new JobOptions { Id = "first" });
            cookie = Get<IDataProtectionProvider>(old).CreateProtector("cookies").Protect("ann");
        }

        using var next = await StartReleaseAsync(isPostcard: false, Add, [.. settings, setting]);
        Assert.Equal(3, (await Get<Table<string, int>>(next).GetAsync("apple"))?.Value);
        Assert.Equal(JobState.Waiting, (await Get<WorkQueue<string>>(next).GetStatusAsync("first"))?.State);
        Assert.Equal("ann", Get<IDataProtectionProvider>(next).CreateProtector("cookies").Unprotect(cookie));

        static void Add(MosaikBuilder mosaik)
        {
            mosaik.AddTable<string, int>("stock").AddWorkQueue<string>("mails");
            mosaik.Services.AddDataProtection().PersistKeysToMosaik();
        }
    }

    [Fact]
    public async Task The_map_of_the_live_settings_can_still_be_injected()
    {
        using var host = await StartAsync("Development", static builder =>
        {
            builder.Configuration.AddMosaik();
            AddShop(builder).AddMap<string, string>("settings");
        });
        await Get<Map<string, string>>(host).SetAsync("Greeting", "hello");
        await BusyMachine.UntilAsync(() => Get<IConfiguration>(host)["Greeting"] == "hello");
    }

    private Task<IHost> StartReleaseAsync(bool isPostcard, Action<MosaikBuilder> add, params string[] settings) => StartAsync(
        "Production", builder => add(AddShop(builder)),
        ["Key=a key that only tests have", "Listen=127.0.0.1:0", $"RustCompatible={isPostcard}", .. settings]);
}
