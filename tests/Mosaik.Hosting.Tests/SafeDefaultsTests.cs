using System.Collections.Immutable;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Mosaik.AspNetCore;
using Mosaik.Collections;
using Mosaik.Discovery;
using Mosaik.Groups;
using Mosaik.Jobs;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Quotas.Driver;
using Mosaik.Streams;

namespace Mosaik.Hosting.Tests;

/// <summary>The settings and programs that <c>AddMosaikCluster</c> refuses.</summary>
public sealed class SafeDefaultsTests : ClusterHosts
{
    private const string Key = "Key=a key that only tests have", Listen = "Listen=127.0.0.1:0";

    private static readonly string[] OneVoter = [Key, Listen, "Replicas=1", "DataDirectory=data", "Allow=TemporaryDirectory"];

    [Theory]
    [InlineData("", "Key Replicas Peers DataDirectory")]
    [InlineData("Replicas=1", "DataDirectory")]
    [InlineData("Replicas=1;" + Listen, "Key DataDirectory")]
    [InlineData("Replicas=3;" + Key, "Peers DataDirectory")]
    [InlineData("Reach=ThisMachine", "Replicas DataDirectory")]
    [InlineData("Allow=opennetwork, NoPersistence,NoPeers", "Replicas")]
    public async Task One_message_lists_all_missing_settings(string settings, string missing)
    {
        var error = await Assert.ThrowsAsync<MosaikConfigurationException>(() =>
            StartAsync("Staging", static builder => AddShop(builder).AddMap<string, int>("stock"), settings.Split(';')));
        Assert.Equal(missing.Split(' '), error.Message.Split("- Mosaik:")[1..].Select(static line => line.Split(' ')[0]));
    }

    [Theory]
    [InlineData("OpenNetwrok"), InlineData("255")]
    public async Task An_unknown_allowance_is_refused(string name)
    {
        var error = await Assert.ThrowsAsync<MosaikConfigurationException>(() => StartAsync("Production", static builder => AddShop(builder), $"Allow={name}"));
        Assert.Equal("Mosaik:Allow", error.Property);
    }

    [Fact]
    public async Task A_program_without_replicated_data_needs_only_a_key_until_it_opens_a_collection()
    {
        using var host = await StartAsync("Production", static builder => AddShop(builder).AddCache<string, int>("prices").AddRateLimits(), Key, Listen);
        var error = Assert.Throws<MosaikConfigurationException>(() => Get<Network>(host).Collections.Map<string, int>("stock"));
        Assert.Contains("Mosaik:DataDirectory is missing", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_single_node_in_production_needs_no_key_and_keeps_the_crash_limit_of_jobs()
    {
        for (var start = 1; start <= 2; start++)
        {
            using var host = await StartAsync(
                "Production", static builder => AddShop(builder).AddVec<int>("starts"), "Replicas=1", "DataDirectory=data", "Allow=TemporaryDirectory");
            await Get<Vec<int>>(host).PushBackAsync(start);
            Assert.Equal(start, Get<Vec<int>>(host).Count);
            Assert.True(Get<Network>(host).Groups.Context.Policy is { IsSoleNode: true, IsDevelopment: false });
            Assert.True(File.Exists(Path.Combine(Root.FullName, "data", "address")));
            await host.StopAsync();
        }
    }

    [Fact]
    public async Task A_directory_in_memory_is_refused_before_it_is_created()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "Only Linux has /dev/shm.");
        var path = $"/dev/shm/{Root.Name}";
        var error = await Assert.ThrowsAsync<MosaikConfigurationException>(() =>
            StartAsync("Production", static builder => AddShop(builder).AddTable<string, int>("stock"), Key, Listen, "Replicas=1", $"DataDirectory={path}/data"));
        Assert.Contains("[TemporaryDirectory]", error.Message, StringComparison.Ordinal);
        Assert.False(Directory.Exists(path));
    }

    [Theory]
    [InlineData("overlay", "TemporaryDirectory"), InlineData("nfs4", "NetworkDirectory"), InlineData("cifs", "NetworkDirectory"), InlineData("ext4", "None")]
    public void File_systems_are_classified(string name, string allowance) => Assert.Equal(allowance, ClusterRequirements.GetRequiredAllowance(name).ToString());

    [Fact]
    public async Task Local_reads_throw_and_watches_wait_until_the_data_has_loaded()
    {
        using var host = await StartAsync(
            "Production", static builder => AddShop(builder).AddMap<string, int>("stock").AddTable<string, int>("orders"), Key, Listen, "Replicas=3", "Allow=NoPeers,NoPersistence");
        var stock = Get<Map<string, int>>(host);
        Assert.ThrowsAny<CollectionOfflineException>(() => stock.ContainsKey("apple"));
        Assert.ThrowsAny<CollectionOfflineException>(() => Get<Table<string, int>>(host).Count);
        await using var watch = stock.WatchAsync(new CancellationToken(canceled: true)).GetAsyncEnumerator();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(async () => await watch.MoveNextAsync());
    }

    [Fact]
    public async Task A_program_that_switches_from_AddMosaik_is_told_to_keep_its_format_and_finds_its_data()
    {
        await WriteWithAddMosaikAsync();
        using (await StartAsync("Production", static builder => AddShop(builder).AddMap<string, int>("stock"), OneVoter))
            await Log.UntilAsync("set Mosaik:Format to Postcard");
        using var host = await StartAsync("Production", static builder => AddShop(builder).AddMap<string, int>("stock"), [.. OneVoter, "Format=Postcard"]);
        Assert.Equal(3, (await Get<Map<string, int>>(host).GetAsync("apple")).Value);
    }

    [Theory]
    [InlineData(false, "AffectsReadiness=true", "Secret=new"), InlineData(true, "Secret=old", "Secret=new"), InlineData(true, "Secret=old", "AffectsReadiness=true")]
    public async Task Another_secret_suspends_a_stored_collection(bool isCluster, string before, string after)
    {
        await WriteWithAddMosaikAsync($"Collections:stock:{before}");
        using var host = await StartAsync(
            "Production", builder => (isCluster ? AddShop(builder) : builder.Services.AddMosaik("shop", Hosts.FastShutdown)).AddMap<string, int>("stock"),
            [.. OneVoter, "Format=Postcard", $"Collections:stock:{after}"]);
        await Log.UntilAsync("(Secret, tickets");
        Assert.False(Get<Network>(host).CheckReadiness().IsReady);
    }

    [Fact]
    public async Task A_new_replica_that_adds_a_secret_does_not_start_empty_beside_the_old_release()
    {
        using var old = await StartAsync("Production", static builder => AddShop(builder).AddMap<string, int>("stock"), OneVoter);
        await Get<Map<string, int>>(old).SetAsync("apple", 3);
        using var next = await StartAsync(
            "Production", static builder => AddShop(builder).AddMap<string, int>("stock"),
            [.. OneVoter, "Replicas=3", "DataDirectory=next", $"Peers={Hosts.AddressOf(old)}", "Collections:stock:Secret=new"]);
        await Log.UntilAsync("(Secret, tickets");
        Assert.False(Get<Network>(next).CheckReadiness().IsReady);
    }

    [Fact]
    public async Task A_new_signature_suspends_a_stored_group_unless_it_may_start_empty()
    {
        string[] settings = [.. OneVoter, "Allow=TemporaryDirectory,NoSnapshots"];
        await AddAsync("v1", settings);
        using (var host = await StartAsync("Production", static builder => AddShop(builder).AddGroup("sum", static _ => new Versioned("v2")), settings))
        {
            await Log.UntilAsync("with another Signature");
            Assert.False(Get<Network>(host).CheckReadiness().IsReady);
            await host.StopAsync();
        }

        await AddAsync("v2", [.. settings, "Groups:sum:AllowEmptyStart=true"]);

        async Task AddAsync(string signature, string[] values)
        {
            using var host = await StartAsync("Production", builder => AddShop(builder).AddGroup("sum", _ => new Versioned(signature)), values);
            await Get<Group<int, Unit, int>>(host).When.Online().WaitAsync(BusyMachine.Timeout);
            await Get<Group<int, Unit, int>>(host).ExecuteAsync(1);
            await host.StopAsync();
        }
    }

    [Fact]
    public async Task Readers_share_only_immutable_values()
    {
        using var host = await StartAsync("Development", static builder => AddShop(builder).AddMap<int, List<int>>("lists").AddMap<int, Sale>("sales"));
        var (lists, sales) = (Get<Map<int, List<int>>>(host), Get<Map<int, Sale>>(host));
        await lists.SetAsync(1, [1]);
        await sales.SetAsync(1, new("apple", 1));
        lists[1].Add(2);
        Assert.Equal([1], lists[1]);
        Assert.Same(sales[1], sales[1]);
    }

    [Theory]
    [InlineData(typeof((string, decimal?, DateTimeOffset, DayOfWeek)), true), InlineData(typeof(ImmutableArray<Sale>), true)]
    [InlineData(typeof(Tuple<int[]>), false), InlineData(typeof(ImmutableList<List<int>>), false), InlineData(typeof(IReadOnlyList<int>), false)]
    public void Immutability_covers_nested_types(Type type, bool isImmutable) => Assert.Equal(isImmutable, Immutability.IsImmutable(type));

    [Fact]
    public async Task A_state_machine_without_snapshots_needs_an_allowance()
    {
        var error = await Assert.ThrowsAsync<MosaikConfigurationException>(() => StartAsync("Development", static builder => AddShop(builder).AddGroup("sum", static _ => new Counter())));
        Assert.Contains("NoSnapshots", error.Message, StringComparison.Ordinal);
        using var host = await StartAsync("Development", static builder => AddShop(builder).AddGroup("sum", static _ => new Counter()), "Allow=NoSnapshots");
    }

    [Fact]
    public async Task A_rate_limit_policy_needs_a_name()
    {
        using var host = await StartAsync("Production", static builder => AddShop(builder).AddRateLimits(), Key, Listen);
        var partition = MosaikRateLimitPartition.GetFixedWindowLimiter(
            new DefaultHttpContext { RequestServices = host.Services }, "ann", static _ => new() { PermitLimit = 1, Window = TimeSpan.FromMinutes(1) });
        Assert.Throws<ArgumentException>("name", () => partition.Factory("ann"));
    }

    [Fact]
    public async Task An_unsafe_ticket_validator_is_refused()
    {
        using var host = await StartAsync("Development", static builder => AddShop(builder));
        var node = Get<Network>(host);
        Assert.Equal("Tickets", Assert.Throws<MosaikConfigurationException>(() => node.Collections.Map<int, int>("stock", new() { Tickets = [new UnsafeValidator()] })).Property);
        Assert.Throws<MosaikConfigurationException>(() => node.Streams.Produce(new ProducerOptions<int> { Tickets = [new UnsafeValidator()] }));
        await using var retried = node.Streams.Produce<int>();
    }

    [Fact]
    public void The_configuration_binder_sets_the_safety_mode_only_if_it_is_configured()
    {
        Assert.Null(Bind<CollectionOptions>("IsStored=true").ExplicitSafety);
        Assert.Null(Bind<GroupOptions>("IsStored=true").ExplicitSafety);
        Assert.Null(Bind<WorkQueueOptions>("IsStored=true").ExplicitSafety);
        Assert.Equal(Safety.Available, Bind<CollectionOptions>("Safety=Available").ExplicitSafety);
        Assert.Equal(Safety.Majority(3), Bind<CollectionOptions>("Safety=Majority:3").ExplicitSafety);
        Assert.Throws<InvalidOperationException>(static () => Bind<CollectionOptions>("Safety=Majority"));

        static T Bind<T>(string setting) => Assert.IsType<T>(new ConfigurationBuilder().AddCommandLine([setting]).Build().Get<T>());
    }

    [Fact]
    public async Task A_custom_clock_keeps_the_default_quota()
    {
        using var host = await StartAsync("Production", static builder => builder.Services.AddMosaik("shop", static options => options with { TimeProvider = new CustomClock() }), Listen);
        Assert.InRange(Get<Network>(host).Groups.Context.Budget.MaxQueueBytes, 1, GC.GetGCMemoryInfo().TotalAvailableMemoryBytes);
    }

    private async Task WriteWithAddMosaikAsync(params string[] settings)
    {
        using var host = await StartAsync("Production", static builder => builder.Services.AddMosaik("shop", Hosts.FastShutdown).AddMap<string, int>("stock"), [.. OneVoter, .. settings]);
        await Get<Map<string, int>>(host).SetAsync("apple", 3);
    }

    private sealed class CustomClock : TimeProvider;

    private sealed class Versioned(string signature) : IStateMachine<int, Unit, int>
    {
        private int _sum;

        public UniqueId Signature => UniqueId.From(signature);

        public void Apply(int command, in ApplyContext context) => _sum += command;

        public int Query(Unit query) => _sum;
    }

    private sealed class UnsafeValidator : ITicketValidator, ITicketWarningSource
    {
        public TicketClass Class => TicketClass.From("copied");

        public UniqueId Signature => UniqueId.From("copied");

        public string Warning => "Any node can copy the token.";

        public bool TryValidate(ReadOnlySpan<byte> ticket, PeerEntry peer, out Expiration expiration) => throw new NotSupportedException();
    }
}
