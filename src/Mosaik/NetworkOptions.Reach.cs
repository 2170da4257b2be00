using System.Net;
using Mosaik.Discovery.Driver;
using Mosaik.Mainline;
using Mosaik.Primitives;

namespace Mosaik;

/// <content>The presets that choose where a node looks for peers, and the checks of the options that find peers.</content>
public sealed partial record NetworkOptions
{
    private readonly bool _isRelaySet; // an explicit RelayMode.Disabled must keep a preset from contacting the public relays

    /// <summary>
    /// Where the node looks for other nodes that have the same network name: on this machine, on the local network, or on the internet. The
    /// value changes the defaults of other options. With the default, <see cref="Reach.Configured"/>, a node without any network
    /// settings stays on this machine.
    /// </summary>
    public Reach Reach { get; init; }

    /// <summary>Replaces the user's rendezvous directory, for tests.</summary>
    internal string? RendezvousLocation { get; init; }

    /// <summary>Whether the node finds peers by the network name alone.</summary>
    internal bool SearchesByName => Reach == Reach.ThisMachine || Mdns || DhtNodes.Count > 0;

    /// <summary>Whether the options give the node any way to find a peer.</summary>
    internal bool CanFindPeers => SearchesByName || Peers.Count > 0 || Discovery.BootstrapPeers.Length > 0;

    /// <summary>Whether no other host can connect to the node.</summary>
    internal bool ListensOnlyOnLoopback =>
        this is { BindAddresses.Count: > 0, Relay.Urls.Count: 0 } && BindAddresses.All(static endPoint => IPAddress.IsLoopback(endPoint.Address));

    internal bool UsesSystemSockets => this is { TransportFactory: null, SocketFactory: null, RelayOnly: false };

    /// <summary>
    /// Separates the nodes in the rendezvous directory, so that the directory introduces only nodes that their preset could also connect.
    /// Null if the node does not use the directory.
    /// </summary>
    internal string? RendezvousScope => Reach switch
    {
        Reach.ThisMachine => "",
        Reach.LocalNetwork when UsesSystemSockets && (BindAddresses.Count == 0 || MachineSearch.FindLoopbackSocket(BindAddresses) is not null) =>
            $"\nmdns {string.Join(' ', MdnsInterfaces.Order(StringComparer.Ordinal))}",
        _ => null,
    };

    private bool UsesRelaysOfPreset => Reach == Reach.Internet && !_isRelaySet;

    /// <summary>Creates default options with a <see cref="Reach"/>, so that you can write <c>Network.StartAsync("shop", Reach.ThisMachine)</c>.</summary>
    /// <param name="reach">Where the node looks for other nodes.</param>
    public static implicit operator NetworkOptions(Reach reach) => new() { Reach = reach };

    private void ValidateReach()
    {
        if (!Enum.IsDefined(Reach))
            throw CreateOptionException(nameof(Reach), $"must be a defined enum value, but is {Reach:D}");
        if (Reach != Reach.ThisMachine)
            return;
        var conflict = this switch
        {
            { Mdns: true } => nameof(Mdns),
            { DhtNodes.Count: > 0 } => nameof(DhtNodes),
            { Relay.Urls.Count: > 0 } => nameof(Relay),
            { Peers.Count: > 0 } => nameof(Peers),
            { Discovery.BootstrapPeers.Length: > 0 } => nameof(Discovery.BootstrapPeers),
            { TransportFactory: not null } => nameof(TransportFactory),
            _ => null,
        };
        if (conflict is not null)
            throw CreateOptionException(nameof(Reach), $"is ThisMachine, so {conflict} must not be set, because it can lead to other hosts");
        if (BindAddresses.FirstOrDefault(static endPoint => !endPoint.Address.Equals(IPAddress.Loopback)) is { } address)
            throw CreateOptionException(nameof(Reach), $"is ThisMachine, so the node must listen only on 127.0.0.1, not on {address.Address}");
    }

    private void ValidatePeers()
    {
        ThrowIfNull(Peers, nameof(Peers));
        foreach (var peer in Peers)
        {
            ThrowIfNull(peer, nameof(Peers));
            if (PeerSetting.Validate(peer) is { } problem)
                throw CreateOptionException(nameof(Peers), $"must contain only ID@HOST:PORT or dns:HOST:PORT: {problem}");
            if (RelayOnly && PeerSetting.ParseDnsHost(peer) is not null)
                throw CreateOptionException(nameof(RelayOnly),
                    $"is set, but {nameof(Peers)} contains a dns: entry; a relay can find a peer only by its id");
        }
    }

    private void ValidateMdnsAndDht()
    {
        ThrowIfNull(MdnsInterfaces, nameof(MdnsInterfaces));
        foreach (var name in MdnsInterfaces)
            ThrowIfNull(name, nameof(MdnsInterfaces));
        ThrowIfNull(DhtNodes, nameof(DhtNodes));
        foreach (var node in DhtNodes)
        {
            if (!DhtOptions.IsHostAndPort(node))
                throw CreateOptionException(nameof(DhtNodes), $"contains \"{SettingText.Visible(node ?? "")}\", which is not host:port with a name or an IPv4 address");
        }

        if (!Enum.IsDefined(DhtScheme))
            throw CreateOptionException(nameof(DhtScheme), $"must be a defined enum value, but is {DhtScheme:D}");
    }
}
