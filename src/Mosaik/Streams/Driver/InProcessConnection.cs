using System.Net;
using Mosaik.Networking;
using Mosaik.Networking.Protocol;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Streams.Driver;

/// <summary>
/// One side of an in-memory, single-stream connection from a node to itself. It gives a local subscription the same backpressure, access
/// rules, filters and close behavior as a remote one.
/// </summary>
/// <remarks>
/// Written data counts as acknowledged. Closing the stream closes the connection, because links never close one without the other.
/// </remarks>
internal sealed class InProcessConnection : ITransportConnection, ITransportStream
{
    private static long LastId; // negative, to avoid the ids of real transports

    private readonly InProcessPipe _incomingPipe;
    private readonly InProcessPipe _outgoingPipe;
    private readonly Completion<InProcessCloseEvent> _closed; // shared by both sides; the first close wins
    private int _isStreamTaken;

    private InProcessConnection(PeerId node, bool isDialler, InProcessPipe incoming, InProcessPipe outgoing, Completion<InProcessCloseEvent> closed)
    {
        RemoteId = node;
        IsDialler = isDialler;
        _incomingPipe = incoming;
        _outgoingPipe = outgoing;
        _closed = closed;
    }

    /// <inheritdoc cref="ITransportConnection.Id"/>
    public long Id { get; } = Interlocked.Decrement(ref LastId);

    public PeerId RemoteId { get; }

    public string Alpn => WireProtocol.Streams.Alpn;

    public bool IsDialler { get; }

    public IPEndPoint RemoteEndPoint => new(IPAddress.Loopback, 0);

    /// <summary>Always null, because there is no network path.</summary>
    public TimeSpan? Rtt => null;

    public TransportCloseInfo? CloseInfo => _closed.TryGetResult(out var closeEvent) && closeEvent is not null ? ToCloseInfo(closeEvent) : null;

    public TransportStreamDirection Direction => TransportStreamDirection.Bidirectional;

    public static (InProcessConnection Dialler, InProcessConnection Acceptor) CreatePair(PeerId node, TaskScheduler scheduler)
    {
        var toAcceptor = new InProcessPipe(scheduler);
        var toDialler = new InProcessPipe(scheduler);
        var closed = new Completion<InProcessCloseEvent>(scheduler);
        return (new InProcessConnection(node, isDialler: true, toDialler, toAcceptor, closed),
            new InProcessConnection(node, isDialler: false, toAcceptor, toDialler, closed));
    }

    public ValueTask<ITransportStream> OpenStreamAsync(TransportStreamDirection direction, CancellationToken cancellationToken = default) =>
        IsDialler && TryTakeStream(direction) ? new(this) : throw new NotSupportedException(
            "An in-process connection has only one stream, which the client opens.");

    public async ValueTask<ITransportStream> AcceptStreamAsync(
        TransportStreamDirection direction, CancellationToken cancellationToken = default)
    {
        if (!IsDialler && TryTakeStream(direction))
            return this;
        await _closed.WaitAsync(cancellationToken).ConfigureAwait(false);
        throw CreateClosedException();
    }

    public ValueTask CloseAsync(CloseCode code, string reason)
    {
        Abort(code, reason);
        return default;
    }

    public void Abort(CloseCode code, string reason)
    {
        _closed.TrySetResult(new InProcessCloseEvent(IsDialler, code, reason));
        _incomingPipe.Close();
        _outgoingPipe.Close();
    }

    public async ValueTask<TransportCloseInfo> WaitClosedAsync(CancellationToken cancellationToken = default) =>
        ToCloseInfo(await _closed.WaitAsync(cancellationToken).ConfigureAwait(false));

    public void ExportKeyingMaterial(ReadOnlySpan<byte> label, ReadOnlySpan<byte> context, Span<byte> output) =>
        throw new NotSupportedException("An in-process connection has no keying material.");

    public async ValueTask<int> ReadAsync(Memory<byte> destination, CancellationToken cancellationToken = default)
    {
        var bytesRead = await _incomingPipe.ReadAsync(destination, cancellationToken).ConfigureAwait(false);
        return bytesRead > 0 ? bytesRead : throw CreateClosedException();
    }

    public async ValueTask WriteAsync(ReadOnlyMemory<byte> data, bool completeWrites = false, CancellationToken cancellationToken = default)
    {
        if (!await _outgoingPipe.WriteAsync(data, cancellationToken).ConfigureAwait(false))
            throw CreateClosedException();
        if (completeWrites)
            CompleteWrites();
    }

    long? ITransportStream.AcknowledgedBytes => _outgoingPipe.TotalWritten;

    public void CompleteWrites() => Reset(CloseCode.UnexpectedClose); // as on a remote link, where a FIN is an error

    public void Reset(CloseCode code) => Abort(code, code.Name);

    public void StopSending(CloseCode code) => Reset(code);

    public ValueTask WaitAllAcknowledgedAsync(CancellationToken cancellationToken = default) =>
        _closed.IsCompleted ? ValueTask.FromException(CreateClosedException()) : default;

    private bool TryTakeStream(TransportStreamDirection direction) => direction == Direction && Interlocked.Exchange(ref _isStreamTaken, 1) == 0;

    private TransportCloseInfo ToCloseInfo(InProcessCloseEvent closeEvent) =>
        new(TransportCloseKind.Application, IsRemote: closeEvent.IsClosedByDialler != IsDialler, closeEvent.Code, closeEvent.Reason);

    private TransportException CreateClosedException() => new(TransportErrorKind.ConnectionClosed, $"The connection was {CloseInfo}.", CloseInfo);

    private sealed record InProcessCloseEvent(bool IsClosedByDialler, CloseCode Code, string Reason);
}
