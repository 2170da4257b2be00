using System.Net;
using System.Net.Sockets;
using Mosaik.Diagnostics;
using Mosaik.Primitives;

namespace Mosaik.Tests.Discovery;

/// <summary>A node reports the misconfiguration that keeps it from reaching its peers, until it is corrected.</summary>
public sealed class ContactFaultTests : IDisposable
{
    private const string Right = "the key of this network", Wrong = "another key, by mistake";

    private readonly DiscoveryWorld _world = new();
    private readonly Dictionary<string, IPAddress[]> _names = new(StringComparer.Ordinal);

    public void Dispose() => _world.Dispose();

    [Theory]
    [InlineData(Right, Wrong, nameof(ContactFaultKind.DifferentKey))]
    [InlineData(null, Right, nameof(ContactFaultKind.PeerHasNoKey))]
    [InlineData(Right, null, nameof(ContactFaultKind.KeyRequired))]
    public void A_key_mismatch_is_reported_until_it_is_corrected(string? first, string? second, string kind) => _world.Run(async () =>
    {
        var seed = await StartAsync(1, first);
        var joiner = await StartAsync(2, second, "dns:10.1.0.1:7001");
        await SecondsAsync(1);
        for (var i = 0; i < 60; i++, await SecondsAsync(10))
            Assert.Equal($"{kind} 10.1.0.1:7001", FaultsOf(joiner));
        Assert.Equal(first is null ? "" : "CallerRefused 10.1.0.2:7001", FaultsOf(seed));
        Assert.Contains("Mosaik:Key", joiner.Local.Faults.Current[0].Describe(), StringComparison.Ordinal);

        await seed.DisposeAsync();
        await StartAsync(1, second);
        await SecondsAsync(10);
        Assert.Equal("", FaultsOf(joiner));
    });

    [Fact]
    public void A_refused_caller_is_forgotten_after_it_has_stopped() => _world.Run(async () =>
    {
        var seed = await StartAsync(1, Right);
        var caller = await StartAsync(2, Wrong, "dns:10.1.0.1:7001");
        await SecondsAsync(1);
        await caller.DisposeAsync();
        Assert.Equal("CallerRefused 10.1.0.2:7001", FaultsOf(seed));
        await _world.DelayAsync(ContactFaults.Lifetime + TimeSpan.FromSeconds(1));
        Assert.Equal("", FaultsOf(seed));
    });

    [Fact]
    public void A_shared_name_is_reported_until_it_resolves_and_a_node_answers() => _world.Run(async () =>
    {
        var node = await StartAsync(2, null, "dns:shop:7001");
        await SecondsAsync(200);
        Assert.Equal("NameNotResolved dns:shop:7001", FaultsOf(node));
        Assert.InRange(node.Local.Faults.Current[0].FirstSeenAt.TotalSeconds, 0, 1);
        _names["shop"] = [IPAddress.Parse("10.1.0.1"), IPAddress.Parse("10.1.0.2")];
        await SecondsAsync(15);
        Assert.Equal("NoAnswer dns:shop:7001", FaultsOf(node));
        await StartAsync(1, null);
        await SecondsAsync(15);
        Assert.Equal("", FaultsOf(node));

        // One member is enough: the name may list replicas that have not started yet.
        _names["shop"] = [.. _names["shop"], IPAddress.Parse("10.1.0.3")];
        await SecondsAsync(60);
        Assert.Equal("", FaultsOf(node));
    });

    [Fact]
    public void A_peer_with_an_id_is_reported_until_its_host_resolves_and_it_answers() => _world.Run(async () =>
    {
        var identity = SecretKey.FromText("seed");
        var node = await StartAsync(2, null, $"{identity.PeerId}@seed:7001");
        await SecondsAsync(30);
        Assert.Equal("NameNotResolved seed:7001", FaultsOf(node));
        _names["seed"] = [IPAddress.Parse("10.1.0.1")];
        await SecondsAsync(100);
        Assert.Equal($"NoAnswer {identity.PeerId:S}@10.1.0.1:7001", FaultsOf(node));
        await StartAsync(1, null, identity: identity);
        await SecondsAsync(80);
        Assert.Equal("", FaultsOf(node));
    });

    [Fact]
    public void Both_processes_with_one_identity_report_it_until_one_stops() => _world.Run(async () =>
    {
        var identity = SecretKey.FromText("copied");
        await StartAsync(1, null);
        var original = await StartAsync(2, null, "dns:10.1.0.1:7001", identity);
        await SecondsAsync(5);
        var clone = await StartAsync(3, null, "dns:10.1.0.1:7001", identity);
        await SecondsAsync(200);
        Assert.Equal(("IdentityCopied 10.1.0.3:7001", "IdentityTaken 10.1.0.2:7001"), (FaultsOf(original), FaultsOf(clone)));
        await clone.DisposeAsync();
        await SecondsAsync(10);
        Assert.Equal("", FaultsOf(original));
    });

    [Fact]
    public void Refused_callers_do_not_displace_other_faults()
    {
        var faults = new ContactFaults(static () => TimeSpan.Zero);
        faults.Report(new ContactFault(ContactFaultKind.NameNotResolved, "dns:shop:7001"));
        for (var port = 0; port < 1000; port++)
            faults.Report(new ContactFault(ContactFaultKind.CallerRefused, $"10.9.9.9:{port}"));
        Assert.Equal(ContactFaults.MaxFaultsPerKind + 1, faults.Current.Count);
        Assert.Equal("dns:shop:7001", faults.Current[^1].Target);
    }

    private static string FaultsOf(Network node) => string.Join("; ", node.Local.Faults.Current.Select(static fault => $"{fault.Kind} {fault.Target}"));

    private Task SecondsAsync(int seconds) => _world.DelayAsync(TimeSpan.FromSeconds(seconds));

    private Task<Network> StartAsync(int host, string? key, string? peer = null, SecretKey? identity = null) =>
        _world.StartAsync(new(), key: identity, configure: options => options with
        {
            Key = key,
            BindAddresses = [IPEndPoint.Parse($"10.1.0.{host}:7001")],
            Peers = peer is null ? [] : [peer],
            HostLookup = (name, _) => _names.TryGetValue(name, out var addresses)
                ? Task.FromResult(addresses)
                : Task.FromException<IPAddress[]>(new SocketException((int)SocketError.HostNotFound)),
        });
}
