using System.Net;
using Mosaik.Quic.Connection;

namespace Mosaik.Quic.Tests.Connection;

/// <summary>
/// A client that connects to its server through a relay. Each side knows its public address and is behind a NAT that admits packets only
/// from addresses that the side has sent to.
/// </summary>
internal sealed class RelayedPair
{
    private const int RelayPort = 3340;

    private readonly HashSet<(IPEndPoint Inside, IPEndPoint Outside)> _natMappings = [];

    public RelayedPair(
        Func<ConnectionSettings, ConnectionSettings>? client = null, Func<ConnectionSettings, ConnectionSettings>? server = null,
        NetworkProfile? profile = null, bool knowAddresses = true)
    {
        World.Profile = profile ?? new NetworkProfile { Latency = RoundTrip / 2 };
        World.Filter = Route;
        ClientNode = Add("10.0.0.1:1000", ClientAtRelay, client, knowAddresses);
        ServerNode = Add("10.0.0.2:2000", ServerAtRelay, server, knowAddresses);
        Client = ClientNode.Connect(ServerNode, address: ServerAtRelay);
        World.RunUntil(() => Client.Confirmed && ServerNode.Peers is [{ Confirmed: true }], what: "connected");
        Server = ServerNode.Peers[0];
    }

    public static TimeSpan RoundTrip { get; } = TimeSpan.FromMilliseconds(40);

    public static IPEndPoint ClientAtRelay { get; } = new(IPAddress.Parse("10.9.0.1"), RelayPort);

    public static IPEndPoint ServerAtRelay { get; } = new(IPAddress.Parse("10.9.0.2"), RelayPort);

    public World World { get; } = new();

    public Node ClientNode { get; }

    public Node ServerNode { get; }

    public Peer Client { get; }

    public Peer Server { get; }

    public bool IsDirectPathDown { get; set; }

    public bool IsRelayDown { get; set; }

    /// <summary>The server's address as the client sees it, if the NAT uses a different port than the server advertises.</summary>
    public IPEndPoint? ServerSeenAt { get; set; }

    public bool IsClientBehindNat { get; set; } = true;

    /// <summary>Bytes that were sent through the relay.</summary>
    public long RelayedBytes { get; private set; }

    /// <summary>Datagrams that bypassed the relay, whether or not they arrived.</summary>
    public List<(IPEndPoint To, int Length)> SentDirectly { get; } = [];

    public bool IsDirect => !IsRelayed(Client.Core.Path.Remote) && !IsRelayed(Server.Core.Path.Remote);

    public static bool IsRelayed(IPEndPoint address) => address.Port == RelayPort;

    public static uint[] OpenPaths(Peer peer) => [.. peer.Core.PathSlots.ToArray().Where(static s => s.Path is not null).Select(static s => s.Id)];

    public RelayedPair RunUntilDirect()
    {
        World.RunUntil(() => IsDirect, what: "direct");
        World.RunFor(1);
        return this;
    }

    /// <summary>Sends <paramref name="length"/> bytes from one side and verifies that they arrive intact.</summary>
    public void Transfer(Peer from, int length)
    {
        var (to, id, data) = (from == Client ? Server : Client, from.Open(bidirectional: false), Scenarios.Bytes(length));
        from.Write(id, data, finish: true);
        World.RunUntil(() => to.Ended.Contains(id), what: "all has arrived");
        Scenarios.AssertSameBytes(data, to.Received[id]);
    }

    private Node Add(string address, IPEndPoint atRelay, Func<ConnectionSettings, ConnectionSettings>? configure, bool knowsAddress)
    {
        var node = World.Add(address, configureConnections: settings =>
        {
            settings = settings with { IsRelayed = IsRelayed, StreamSendBuffer = 8 << 20 };
            return configure?.Invoke(settings) ?? settings;
        });
        node.Aliases.Add(atRelay);
        if (knowsAddress)
            node.Core.SetLocalAddresses(World.Now, [node.Address]);
        return node;
    }

    private bool Route(Datagram datagram)
    {
        if (IsRelayed(datagram.To))
        {
            datagram.From = datagram.To.Equals(ServerAtRelay) ? ClientAtRelay : ServerAtRelay;
            RelayedBytes += datagram.Bytes.Length;
            return !IsRelayDown;
        }
        SentDirectly.Add((datagram.To, datagram.Bytes.Length));
        if (ServerSeenAt is not null && datagram.From.Equals(ServerNode.Address))
            datagram.From = ServerSeenAt;
        _natMappings.Add((datagram.From, datagram.To));
        var isAdmitted = _natMappings.Contains((datagram.To, datagram.From)) || (!IsClientBehindNat && datagram.To.Equals(ClientNode.Address));
        if (datagram.To.Equals(ServerSeenAt))
            datagram.To = ServerNode.Address;
        return isAdmitted && !IsDirectPathDown;
    }
}
