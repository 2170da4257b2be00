using System.Net;
using Mosaik.Networking.Transport.Relay;
using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Networking.Transport;

/// <summary>Adapts a QUIC connection to <see cref="ITransportConnection"/>.</summary>
internal sealed class QuicTransportConnection(QuicConnection connection) : IProbedConnection
{
    public long Id => connection.Id;

    public PeerId RemoteId { get; } = PeerId.FromRawUnchecked(connection.PeerKey.Span); // authenticated by the handshake

    public string Alpn => connection.Alpn;

    public bool IsDialler => connection.IsClient;

    public IPEndPoint RemoteEndPoint => connection.RemoteEndPoint;

    public TransportAddress RemoteAddress => ToTransportAddress(connection.RemoteEndPoint);

    public TimeSpan? Rtt => connection.SmoothedRtt;

    public TimeSpan? MinRtt => connection.MinRtt;

    public TransportCloseInfo? CloseInfo =>
        connection.CloseInfo is { } info ? QuicErrors.Translate(info) : null;

    public (long Acknowledgements, long ReceivedBytes) Counters => connection.Counters;

    public long TransferredBytes => connection.TransferredBytes;

    public void Probe() => connection.Ping();

    public void SetPortClosedHandler(Action onClosed) => connection.PortUnreachableCallback = onClosed;

    public ValueTask<ITransportStream> OpenStreamAsync(TransportStreamDirection direction, CancellationToken cancellationToken = default) =>
        WrapAsync(connection.OpenStreamAsync(ToQuicDirection(direction), cancellationToken));

    public ValueTask<ITransportStream> AcceptStreamAsync(TransportStreamDirection direction, CancellationToken cancellationToken = default) =>
        WrapAsync(connection.AcceptStreamAsync(ToQuicDirection(direction), cancellationToken));

    public void AllowStreams(TransportStreamDirection direction, int count) => connection.AllowStreams(ToQuicDirection(direction), count);

    public ValueTask CloseAsync(CloseCode code, string reason) => connection.CloseAsync(code.Value, reason);

    public void Abort(CloseCode code, string reason) => connection.Abort(code.Value, reason);

    public async ValueTask<TransportCloseInfo> WaitClosedAsync(CancellationToken cancellationToken = default) =>
        QuicErrors.Translate(await connection.WaitClosedAsync(cancellationToken).ConfigureAwait(false));

    public void ExportKeyingMaterial(ReadOnlySpan<byte> label, ReadOnlySpan<byte> context, Span<byte> output) =>
        connection.ExportKeyingMaterial(label, context, output);

    public static TransportAddress ToTransportAddress(IPEndPoint remote) =>
        remote is RelayEndPoint relayed ? new TransportAddress.Relay(relayed.Url) : new TransportAddress.Ip(remote);

    private static async ValueTask<ITransportStream> WrapAsync(ValueTask<QuicStream> stream)
    {
        try
        {
            return new QuicTransportStream(await stream.ConfigureAwait(false));
        }
        catch (QuicException e)
        {
            throw QuicErrors.Translate(e);
        }
    }

    private static QuicStreamDirection ToQuicDirection(TransportStreamDirection direction) =>
        direction == TransportStreamDirection.Bidirectional
            ? QuicStreamDirection.Bidirectional
            : QuicStreamDirection.Unidirectional;
}
