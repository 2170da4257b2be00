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

/// <summary>The settings and programs that a host refuses.</summary>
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
    [InlineData("", "Key Replicas Peers DataDirectory"), InlineData("DataDirectory=data;Allow=TemporaryDirectory", "Key Replicas Peers")]
    [InlineData("Reach=ThisMachine", "Replicas DataDirectory")]
    public async Task Every_form_of_a_host_outside_Development_refuses_to_fall_back_to_its_machine(string settings, string missing)
    {
        await AssertRefusedAsync("", static services => services.AddMosaik("shop"));
        await AssertRefusedAsync("Networks:audit:", static services => services.AddKeyedMosaik("audit"));
        Assert.Empty(Root.GetFileSystemInfos());

        async Task AssertRefusedAsync(string section, Func<IServiceCollection, MosaikBuilder> add)
        {
            var error = await Assert.ThrowsAsync<MosaikConfigurationException>(() => StartAsync(
                "Production", builder => add(builder.Services).AddMap<string, int>("stock"), [.. settings.Split(';').Select(setting => section + setting)]));
            Assert.Equal(missing.Split(' '), error.Message.Split($"- Mosaik:{section}")[1..].Select(static line => line.Split(' ')[0]));
            Assert.Contains("because the environment is Production", error.Message, StringComparison.Ordinal);
        }
    }

    [Fact]
    public async Task A_plain_service_collection_stays_on_its_machine()
    {
        Assert.SkipWhen(StartOrigin.Code.Deployment is not null, "The tests run on a platform for replicas.");
        var services = new ServiceCollection().AddMosaik("shop", options => options with { RendezvousLocation = Path.Combine(Root.FullName, "home") }).Services;
        await using var provider = services.BuildServiceProvider();
        Assert.True(provider.GetRequiredService<Network>().Options.UsesMachineDirectory);
    }

    [Fact]
    public async Task Available_objects_and_readers_need_only_a_key_and_no_name_is_exempt()
    {
        using var host = await StartAsync(
            "Production",
            static builder => AddShop(builder).AddMap<int, int>("in code", static options => options with { Safety = Safety.Available })
                .AddSet<int>("configured").AddGroup("elected", static options => options with { Safety = Safety.Available }).AddVecReader<int>("read"),
            Key, Listen, "Peers=dns:127.0.0.1:9", "Collections:configured:Safety=Available");
        var error = await Assert.ThrowsAsync<MosaikConfigurationException>(() => StartAsync("Production", static builder => AddShop(builder).AddGroup("rate-limits"), Key, Listen));
        Assert.Contains("Mosaik:Replicas is missing", error.Message, StringComparison.Ordinal);
    }

    [Theory, InlineData("Production"), InlineData("Development")]
    public async Task A_rust_compatible_host_needs_no_other_setting_and_writes_no_file(string environment)
    {
        using var host = await StartAsync(environment, static builder => AddShop(builder).AddMap<int, int>("stock"), "RustCompatible=true", Listen);
        var node = Get<Network>(host);
        Assert.Equal((Safety.Available, DatumFormat.Postcard, null), (node.Groups.DefaultSafety, node.Groups.Context.DefaultFormat, node.Options.Key));
        Assert.Empty(Root.GetFileSystemInfos());
    }

    [Fact]
    public async Task A_development_node_without_a_key_does_not_leave_its_machine()
    {
        var error = await Assert.ThrowsAsync<MosaikConfigurationException>(() => StartAsync("Development", static builder => AddShop(builder), "Listen=0.0.0.0:7001"));
        Assert.Contains("Mosaik:Key is missing", error.Message, StringComparison.Ordinal);
        Assert.Empty(Root.GetFileSystemInfos());
        using var host = await StartAsync("Development", static builder => AddShop(builder), "Peers=dns:127.0.0.1:9", "Replicas=3");
        Assert.True(Get<Network>(host).Options.ListensOnlyOnLoopback);
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task A_development_node_without_persistence_stays_in_memory_unless_it_has_data(bool hasData)
    {
        foreach (var allow in hasData ? ["NoSnapshots", "NoPersistence"] : (string[])["NoPersistence"])
        {
            using var host = await StartAsync("Development", static builder => AddShop(builder).AddVec<int>("starts"), $"Allow={allow}");
            await Get<Vec<int>>(host).PushBackAsync(0);
            Assert.Equal(hasData && allow == "NoPersistence" ? 2 : 1, Get<Vec<int>>(host).Count);
            await host.StopAsync();
        }

        Assert.Equal(hasData, Root.GetFileSystemInfos().Length > 0);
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

    [Theory]
    [InlineData(false, "AffectsReadiness=true", "Secret=new"), InlineData(true, "Secret=old", "Secret=new"), InlineData(true, "Secret=old", "AffectsReadiness=true")]
    public async Task Another_secret_suspends_a_stored_collection(bool isCluster, string before, string after)
    {
        await WriteWithAddMosaikAsync($"Collections:stock:{before}");
        using var host = await StartAsync(
            "Production", builder => (isCluster ? AddShop(builder) : builder.Services.AddMosaik("shop", Hosts.FastShutdown)).AddMap<string, int>("stock"),
            [.. OneVoter, $"Collections:stock:{after}"]);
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
        var settings = OneVoter;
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
    public async Task A_state_machine_without_snapshots_needs_no_allowance()
    {
        using var host = await StartAsync("Development", static builder => AddShop(builder).AddGroup("sum", static _ => new Counter()));
        Assert.True(Assert.Single(Get<Network>(host).Groups.Drivers).Status.Current.Core.IsOnline);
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
        using var host = await StartAsync("Production", static builder => builder.Services.AddMosaik("shop", static options => options with { TimeProvider = new CustomClock() }), Key, Listen);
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
