using Mosaik.Discovery.Gossip;
using Mosaik.Discovery.Gossip.Protocol;
using Mosaik.Networking.Protocol;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;

namespace Mosaik.Tests.Discovery.Gossip;

/// <summary>A scripted gossip peer that records the messages it receives.</summary>
internal sealed class RawGossipPeer(GossipWorld world, SecretKey key, ITransport transport)
{
    public ITransport Transport => transport;

    public PeerId Id => key.PeerId;

    public IEnumerable<TransportAddress> Addresses => transport.LocalAddresses.Select(static e => new TransportAddress.Ip(e));

    /// <summary>Connections in the order in which they were made.</summary>
    public List<ITransportConnection> Connections { get; } = [];

    /// <summary>Messages in the order of arrival, with the connection they came over.</summary>
    public List<(ITransportConnection Connection, TopicId Topic, GossipMessage Message)> Received { get; } = [];

    /// <summary>The number of streams that the node has finished.</summary>
    public int Finished { get; private set; }

    public int Streams { get; private set; }

    public async Task<ITransportConnection> ConnectAsync(GossipNode node, string? alpn = null)
    {
        var connection = await transport
            .ConnectAsync(node.Id, node.Local.Address.Addresses, alpn ?? WireProtocol.Announce.Alpn);
        Listen(connection);
        return connection;
    }

    /// <summary>Accepts connections from now on.</summary>
    public void Accept()
    {
        transport.SetAcceptedAlpn([.. WireProtocol.Announce.AcceptedAlpn]);
        _ = AcceptAsync();
    }

    /// <summary>Opens a stream that begins with the topic.</summary>
    public static async Task<ITransportStream> OpenAsync(ITransportConnection connection, TopicId topic, params GossipMessage[] messages)
    {
        var stream = await connection.OpenStreamAsync(TransportStreamDirection.Unidirectional);
        await stream.WriteAsync(GossipCodec.EncodeHeader(topic));
        await SendAsync(stream, messages);
        return stream;
    }

    public static async Task SendAsync(ITransportStream stream, params GossipMessage[] messages)
    {
        foreach (var message in messages)
            await stream.WriteAsync(GossipCodec.Encode(message));
    }

    /// <summary>Connects, becomes a neighbor, and returns the stream.</summary>
    public async Task<(ITransportConnection Connection, ITransportStream Stream)> JoinAsync(GossipNode node)
    {
        var connection = await ConnectAsync(node);
        var stream = await OpenAsync(connection, GossipWorld.Topic, new JoinMessage(null));
        await world.UntilAsync(() => Count<NeighborMessage>() > 0, "the answer to a Join");
        await SendAsync(stream, new NeighborMessage(NeighborPriority.High, null));
        return (connection, stream);
    }

    public int Count<T>()
        where T : GossipMessage => Received.Count(static h => h.Message is T);

    private async Task AcceptAsync()
    {
        try
        {
            while (true)
                Listen(await transport.AcceptAsync());
        }
        catch (TransportException)
        {
            // The transport was disposed.
        }
    }

    private void Listen(ITransportConnection connection)
    {
        Connections.Add(connection);
        _ = ListenAsync(connection);
    }

    private async Task ListenAsync(ITransportConnection connection)
    {
        try
        {
            while (true)
            {
                var stream = await connection.AcceptStreamAsync(TransportStreamDirection.Unidirectional);
                Streams++;
                _ = ReadAsync(connection, stream);
            }
        }
        catch (TransportException)
        {
            // The connection closed.
        }
    }

    private async Task ReadAsync(ITransportConnection connection, ITransportStream stream)
    {
        using var buffer = new FrameBuffer();
        TopicId? topic = null;
        try
        {
            while (true)
            {
                while (buffer.TryRead(4096, out var payload) == FrameStatus.Complete)
                {
                    if (topic is null)
                    {
                        Assert.True(GossipCodec.TryDecodeHeader(payload.Span, out var header));
                        topic = header;
                        continue;
                    }

                    Assert.True(GossipCodec.TryDecode(payload.Span, out var message));
                    Received.Add((connection, topic.Value, message));
                }

                var read = await stream.ReadAsync(buffer.GetMemory());
                buffer.Advance(read);
                if (read > 0)
                    continue;
                Finished++;
                return;
            }
        }
        catch (TransportException)
        {
            // The connection closed.
        }
    }
}
