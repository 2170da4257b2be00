using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Hosting.Tests;

public sealed class SettingsTests
{
    [Theory]
    [InlineData("Secret=", "Mosaik:Secret is empty")]
    [InlineData("Listen:1=7001", "Mosaik:Listen:1 cannot be read: \"7001\" is a port without an address; write 0.0.0.0:7001")]
    [InlineData("Listen:1=here", "Mosaik:Listen:1 cannot be read: \"here\" is not an IP address with a port")]
    [InlineData("Peers:0=10.0.0.1:7001", "Mosaik:Peers:0 cannot be read")]
    [InlineData("Peers=dns:shop-nodes", "Mosaik:Peers cannot be read: 'dns:shop-nodes' is not dns:HOST:PORT")]
    [InlineData("Key=sesame", "Mosaik:Key cannot be read: A network key must have at least 16 characters")]
    [InlineData("Replicas=0", "Mosaik:Replicas cannot be read: the value must be the number of voting replicas")]
    [InlineData("ClusterId=production", "Mosaik:ClusterId cannot be read: the value must be the UUID")]
    [InlineData("Mdns=perhaps", "Mosaik:Mdns cannot be read: \"perhaps\" is neither true nor false")]
    [InlineData("Reach=2", "Mosaik:Reach cannot be read: the value must be ThisMachine, LocalNetwork, Internet or Configured")]
    [InlineData("Network=\"shop\"", "Mosaik:Network cannot be read: The value is enclosed in quotation marks")]
    [InlineData("RelayToken='abc'", "Mosaik:RelayToken cannot be read: The value is enclosed in quotation marks")]
    [InlineData("RelayToken=schlüssel", "Mosaik:RelayToken cannot be read: The value contains characters that are not valid in an HTTP header")]
    [InlineData("ShutdownTimeout=2,5", "Mosaik:ShutdownTimeout cannot be read: \"2,5\" is not a duration such as")]
    [InlineData("DhtNodes:0=nowhere", "NetworkOptions.DhtNodes contains \"nowhere\"")]
    [InlineData("Relays:0=relay.example", "NetworkOptions.Relay contains \"relay.example\"")]
    [InlineData("RelayOnly=true", "NetworkOptions.RelayOnly is set, but Relay has no relays")]
    [InlineData("CongestionControl=fast", "Mosaik:CongestionControl cannot be read: the value must be Cubic or Bbr")]
    [InlineData("ShutdownTimeout=soon", "Mosaik:ShutdownTimeout cannot be read")]
    [InlineData("ElectionTimeout=100ms", "ElectionTimeout must be longer than 500 ms")]
    [InlineData("ElectionTimeout=3000", "ElectionTimeout must be longer than 500 ms and at most 30 s, but is 3000 s")]
    [InlineData("Peer=x", "Mosaik:Peer is not a known setting. Valid settings: Network, Secret, Listen, Peers")]
    [InlineData("Network:Name=x", "Mosaik:Network is a list or an object")]
    [InlineData("Groups:counter:Safety=Majority", "Mosaik:Groups:counter:Safety cannot be read: \"Majority\" is not a safety mode. Use Available, Majority:VOTERS")]
    [InlineData("Groups:counter:Safety=Majority:0", "Mosaik:Groups:counter:Safety cannot be read: \"Majority:0\" is not a safety mode. Use Available, Majority:VOTERS")]
    [InlineData("Groups:counter:Safety=Majority:3:2", "Mosaik:Groups:counter:Safety cannot be read: \"Majority:3:2\" has fewer members than voters")]
    [InlineData("Groups:counter:Safety=Strict:", "Mosaik:Groups:counter:Safety cannot be read: \"Strict:\" is not a safety mode")]
    [InlineData("Peers=a:1,b:1", "Mosaik:Peers cannot be read: 'a:1,b:1' is not a peer id, which must be the 64 hexadecimal digits of an Ed25519 "
        + "public key. To connect to any node at that address without knowing its id, write dns:a:1,dns:b:1")]
    [InlineData("Groups:counter:Safety=Strict:shop-1", "Mosaik:Groups:counter:Safety cannot be read: voter 1 of Strict is not a peer id")]
    [InlineData("Groups:counter:IsStored=true", "Mosaik:Groups:counter:IsStored is true, so Mosaik:DataDirectory must be set")]
    [InlineData("DataDirectory=\"/data\"", "Mosaik:DataDirectory cannot be read: The path is enclosed in quotation marks")]
    [InlineData("Groups:counter:Size=3", "Mosaik:Groups:counter:Size is not a known setting. Valid settings: Key, IgnoreLateWrites, Format, Safety")]
    public async Task An_invalid_setting_fails_the_start_and_is_named(string setting, string problem)
    {
        using var host = Hosts.Build(
            static s => s.AddMosaik("shop")
                .AddGroup("counter", static _ => new Counter(), key: GroupKey.Generate()),
            setting);

        var error = await Assert.ThrowsAsync<MosaikConfigurationException>(() => host.StartAsync(TestContext.Current.CancellationToken));

        Assert.StartsWith(problem, error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Settings_override_the_network_name_and_group_key_in_code()
    {
        using var host = Hosts.Build(
            static s => s.AddMosaik("shop", Hosts.FastShutdown).AddGroup("jobs", key: GroupKey.FromSecret("of production")),
            "Network=staging\r\n",
            "Groups:jobs:Key=of staging\n");
        await host.StartAsync();

        var network = host.Services.GetRequiredService<Network>();
        Assert.Equal(NetworkId.From("staging"), network.NetworkId);
        Assert.Equal(network.Groups.Join(GroupKey.FromSecret("of staging")).Id, host.Services.GetRequiredService<Group<Unit, Unit, Unit>>().Id);
    }

    [Theory]
    [InlineData("2.5"), InlineData("2.5s"), InlineData("2500ms"), InlineData("2.5 s\r"), InlineData("00:00:02.5")]
    public void Settings_accept_the_whitespace_and_formats_of_variables_and_files(string duration)
    {
        var (one, two) = (SecretKey.FromText("one").PeerId, SecretKey.FromText("two").PeerId);
        NetworkOptions? options = null;
        CollectionOptions? collection = null;
        using var host = Hosts.Build(
            s => s.AddMosaik("shop", o => (options = o) with { Peers = [], Mdns = false })
                .AddMap<string, int>("stock", o => collection = o),
            "ShutdownTimeout=" + duration,
            "Listen= 127.0.0.1:0 ,\r",
            "Tags:0=c,d\n",
            "Tags:1=",
            $"Peers={one}@a:1,b:2,dns:d:4,dns:e:5, {two}@c:3\r",
            "Allow=NoPeers, NoQuorum,",
            "Mdns=Yes",
            "CongestionControl=bbr",
            "RelayToken=abc\n",
            "Collections:stock:Secret=\uFEFFsesame\n");
        host.Services.GetRequiredService<Map<string, int>>();
        host.Services.GetRequiredService<Network>().Abort();

        Assert.NotNull(options);
        Assert.Equal((TimeSpan.FromSeconds(2.5), true, "abc"), (options.ShutdownTimeout, options.Mdns, options.RelayToken));
        Assert.Equal(Quic.CongestionControl.Bbr, options.CongestionControl);
        Assert.Equal(Allowances.NoPeers | Allowances.NoQuorum, options.Allow);
        Assert.Equal<Tag>(["c,d"], options.Discovery.Tags);
        Assert.Equal([$"{one}@a:1,b:2", "dns:d:4", "dns:e:5", $"{two}@c:3"], options.Peers);
        Assert.Equal(UniqueId.From("sesame"), collection?.Secret);
    }

    [Theory]
    [InlineData("Reach=internet", 4), InlineData("Reach=Internet;Relays=http://127.0.0.1:9", 1), InlineData("Reach=LocalNetwork", 0)]
    public void Reach_supplies_the_defaults_of_other_settings(string settings, int relayCount)
    {
        NetworkOptions? options = null;

        // The node itself gets other options, because it must not contact the public servers.
        using var host = Hosts.Build(s => s.AddMosaik("shop", o => new() { BindAddresses = (options = o).BindAddresses }), settings.Split(';'));
        host.Services.GetRequiredService<Network>().Abort();

        Assert.NotNull(options);
        Assert.Equal((relayCount, relayCount > 0, relayCount == 0), (options.Relay.Urls.Count, options.DhtNodes.Count > 0, options.Mdns));
    }

    [Fact]
    public async Task The_prometheus_endpoint_has_a_configuration_key()
    {
        using var host = Hosts.Build(static s => s.AddMosaik("shop", Hosts.FastShutdown), "PrometheusEndpoint=127.0.0.1:0");
        await host.StartAsync(TestContext.Current.CancellationToken);
        using var client = new HttpClient();
        var url = new Uri($"http://{host.Services.GetRequiredService<Network>().PrometheusEndpoint}/metrics");
        Assert.Contains("mosaik_", await client.GetStringAsync(url, TestContext.Current.CancellationToken), StringComparison.Ordinal);
        await Hosts.StopAsync(host);
    }

    [Fact]
    public async Task The_settings_of_a_migrated_collection_apply_to_it_as_a_source()
    {
        var lines = new CapturedLog();
        CollectionOptions? source = null;
        var migration = CollectionMigration.FromMap<string, int, long>("scores", static score => score, options => source = options);
        using var host = Hosts.Build(
            s => s.AddSingleton<ILoggerProvider>(lines).AddMosaik("shop").AddMap<string, long>("scores-2", options => options with { Migration = migration }),
            "Replicas=1",
            "Collections:scores:Secret=sesame",
            "Collections:scores-2:IgnoreLateWrites=true");
        await host.StartAsync(TestContext.Current.CancellationToken);
        await host.Services.GetRequiredService<Map<string, long>>().When.Online().WaitAsync(TestContext.Current.CancellationToken);
        await Hosts.StopAsync(host);

        Assert.Equal(UniqueId.From("sesame"), source?.Secret);
        Assert.DoesNotContain(lines, static line => line.Contains("is ignored", StringComparison.Ordinal));
    }

    [Fact]
    public async Task Sections_that_match_no_registration_are_logged()
    {
        var lines = new CapturedLog();
        using var host = Hosts.Build(
            s =>
            {
                s.AddSingleton<ILoggerProvider>(lines);
                s.AddMosaik("shop").AddMap<string, int>("scores").AddProducer<Sale>("sales");
                s.AddKeyedMosaik("audit").AddGroup("jobs");
            },
            "Collections:SCORES:Safety=Majority:1",
            "Collections:scoers:Safety=Majority:3",
            "Collections:sales:Safety=Majority:3",
            "Networks:audti:Tags:0=auditor",
            "Networks:audit:Listen=127.0.0.1:0",
            "Networks:audit:Groups:jobs:Key=" + Hosts.GroupKey,
            "Networks:audit:Groups:job:Key=" + Hosts.GroupKey);
        await host.StartAsync(TestContext.Current.CancellationToken);
        await Hosts.StopAsync(host);

        Assert.Equal(
            [
                "The configuration section Mosaik:Collections:sales matches nothing that this application registers, so it is ignored. Registered names: scores",
                "The configuration section Mosaik:Collections:scoers matches nothing that this application registers, so it is ignored. Registered names: scores",
                "The configuration section Mosaik:Networks:audit:Groups:job matches nothing that this application registers, so it is ignored. Registered names: jobs",
                "The configuration section Mosaik:Networks:audti matches nothing that this application registers, so it is ignored. Registered names: audit",
            ],
            lines.Where(static line => line.Contains("matches nothing", StringComparison.Ordinal)).Order(StringComparer.Ordinal));
    }

    [Theory]
    [InlineData("Mosaik:Network is missing")]
    public async Task A_missing_network_name_fails_the_start(string problem)
    {
        using var host = Hosts.Build(static s => s.AddMosaik());

        var error = await Assert.ThrowsAsync<MosaikConfigurationException>(() => host.StartAsync(TestContext.Current.CancellationToken));

        Assert.StartsWith(problem, error.Message, StringComparison.Ordinal);
    }
}
