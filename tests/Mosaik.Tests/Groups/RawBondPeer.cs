using Mosaik.Discovery;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Bonds;
using Mosaik.Networking;
using Mosaik.Networking.Protocol;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;
using Mosaik.Tests.Discovery;

namespace Mosaik.Tests.Groups;

/// <summary>A test peer that sends the raw frames of the groups protocol.</summary>
internal sealed class RawBondPeer
{
    private readonly GroupWorld _world;
    private readonly RawPeer _peer;

    public RawBondPeer(GroupWorld world, string name = "raw")
    {
        _world = world;
        _peer = new RawPeer(world.Discovery, SecretKey.FromText(name));
    }

    public PeerId Id => _peer.Key.PeerId;

    /// <summary>Creates a signed peer entry that lists the given groups.</summary>
    public SignedPeerEntry Entry(params GroupId[] groups)
    {
        var version = new PeerVersion(_world.Discovery.NowMs, _world.Discovery.NowMs);
        return PeerEntry.Create(_world.Discovery.Id, _peer.Address, version)
            .AddGroups(default, groups).WithVersion(version).Sign(_peer.Key);
    }

    /// <summary>Puts the peer into a node's catalog.</summary>
    public async Task IntroduceAsync(Network node, params GroupId[] groups) =>
        Assert.True(await node.Discovery.FeedAsync(Entry(groups)));

    public async Task<ITransportConnection> ConnectAsync(Network node, WireProtocol protocol) => await _peer.ConnectAsync(node, protocol.Alpn);

    public async Task<(ITransportConnection Connection, ITransportStream Stream)> OpenAsync(Network node)
    {
        var connection = await _peer.ConnectAsync(node, WireProtocol.Groups.Alpn);
        return (connection, await connection.OpenStreamAsync(TransportStreamDirection.Bidirectional));
    }

    /// <summary>The initiator's message with a correct proof, unless another key is given.</summary>
    public byte[] Start(
        ITransportConnection connection, GroupId group, BondExtension? extension = null, GroupKey? key = null, NetworkId? network = null,
        ITransportStream? stream = null)
    {
        var proof = BondProof.Compute(key ?? GroupWorld.Key, ExporterOf(connection, group, stream), Id);
        return BondHandshake.EncodeRequest(network ?? _world.Discovery.Id, group, proof, [], extension);
    }

    /// <summary>Returns the TLS exporter value of a connection, or of one stream of a shared connection.</summary>
    public static UniqueId ExporterOf(ITransportConnection connection, GroupId group, ITransportStream? stream = null)
    {
        byte[] context = [.. "/mosaik/groups/1"u8, .. stream is null ? [] : (byte[])[0, 0, 0, 0, 0, 0, 0, checked((byte)stream.Id)]];
        var output = new byte[UniqueId.Length];
        connection.ExportKeyingMaterial(group.AsSpan(), context, output);
        return UniqueId.FromRaw(output);
    }

    /// <summary>Sends one frame on a new connection, and returns the code with which the node closes it.</summary>
    public async Task<CloseCode?> RefusedAsync(Network node, Func<ITransportConnection, byte[]> message, double seconds = 20)
    {
        var (connection, stream) = await OpenAsync(node);
        await stream.WriteAsync(RawPeer.Frame(message(connection)));
        return (await _world.WithinAsync(connection.WaitClosedAsync(), seconds)).RemoteCode;
    }

    /// <summary>Answers a node's handshake, and returns the code with which the node closes the connection.</summary>
    public async Task<CloseCode?> AnswerAsync(GroupId group, BondExtension extension)
    {
        _peer.Transport.SetAcceptedAlpn([WireProtocol.Groups.Alpn]);
        var connection = await _peer.Transport.AcceptAsync();
        var stream = await connection.AcceptStreamAsync(TransportStreamDirection.Bidirectional);
        await RawPeer.ReadFrameAsync(stream);
        var proof = BondProof.Compute(GroupWorld.Key, ExporterOf(connection, group), Id);
        await stream.WriteAsync(RawPeer.Frame(BondHandshake.EncodeResponse(proof, [], extension)));
        return (await _world.WithinAsync(connection.WaitClosedAsync(), 1)).RemoteCode;
    }

    /// <summary>Performs the bond handshake and returns the node's response.</summary>
    public async Task<(ITransportConnection Connection, ITransportStream Stream, BondHandshake.HandshakeBody End)> BondAsync(
        Network node, GroupId group, BondExtension? extension = null)
    {
        var (connection, stream) = await OpenAsync(node);
        await stream.WriteAsync(RawPeer.Frame(Start(connection, group, extension)));
        var answer = await _world.WithinAsync(new ValueTask<byte[]>(RawPeer.ReadFrameAsync(stream)), 5);
        Assert.True(BondHandshake.TryReadResponse(answer, out var end));
        return (connection, stream, end);
    }
}
