using System.Buffers.Binary;
using System.Net;
using System.Runtime.CompilerServices;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Networking.Driver.Sharing;

/// <summary>
/// Adapts one stream of a <see cref="SharedConnection"/> so that a link can use it like a dedicated connection, with its own close code and
/// keying material (docs/protocol/links.md#shared-connections).
/// </summary>
/// <remarks>
/// A link is a message channel with exactly one stream, so this object is both the connection and that stream, and hands itself out once.
/// Closing it resets the stream with the close code. A close by the peer is detected only during a read or write.
/// </remarks>
internal sealed class StreamConnection(SharedConnection shared, ITransportStream stream, bool isDialler) : ITransportConnection, ITransportStream
{
    private static long LastId;

    private readonly Completion<TransportCloseInfo> _closed = new(shared.Context.Scheduler);
    private int _isStreamClaimed;

    public SharedConnection Shared => shared;

    public bool HasReceivedData { get; private set; }

    /// <summary>A negative id, which cannot collide with the ids that transports assign.</summary>
    public long Id { get; } = Interlocked.Decrement(ref LastId);

    public PeerId RemoteId => UnderlyingConnection.RemoteId;

    public string Alpn => shared.LinkProtocol.Alpn;

    public bool IsDialler => isDialler;

    public IPEndPoint RemoteEndPoint => UnderlyingConnection.RemoteEndPoint;

    public TransportAddress RemoteAddress => UnderlyingConnection.RemoteAddress;

    public TimeSpan? Rtt => UnderlyingConnection.Rtt;

    public TransportCloseInfo? CloseInfo => _closed.TryGetResult(out var info) ? info : null;

    long ITransportStream.Id => stream.Id;

    TransportStreamDirection ITransportStream.Direction => TransportStreamDirection.Bidirectional;

    private ITransportConnection UnderlyingConnection => shared.Connection;

    public ValueTask<ITransportStream> OpenStreamAsync(TransportStreamDirection direction, CancellationToken cancellationToken = default) =>
        isDialler && TryClaimStream(direction) ? new(this) : throw new InvalidOperationException(
            "A link has only one stream, which the client opens.");

    public async ValueTask<ITransportStream> AcceptStreamAsync(TransportStreamDirection direction, CancellationToken cancellationToken = default)
    {
        if (!isDialler && TryClaimStream(direction))
            return this;

        // No further stream can arrive, so wait until the link closes.
        throw CreateClosedException(await _closed.WaitAsync(cancellationToken).ConfigureAwait(false), null);
    }

    public ValueTask CloseAsync(CloseCode code, string reason)
    {
        Abort(code, reason);
        return ValueTask.CompletedTask;
    }

    public void Abort(CloseCode code, string reason) => Close(new TransportCloseInfo(TransportCloseKind.Application, IsRemote: false, code, reason));

    public ValueTask<TransportCloseInfo> WaitClosedAsync(CancellationToken cancellationToken = default) => _closed.WaitAsync(cancellationToken);

    public void ExportKeyingMaterial(ReadOnlySpan<byte> label, ReadOnlySpan<byte> context, Span<byte> output)
    {
        // Append the stream id, so that each link on the shared connection gets different keying material.
        var streamContext = new byte[context.Length + sizeof(long)];
        context.CopyTo(streamContext);
        BinaryPrimitives.WriteInt64BigEndian(streamContext.AsSpan(context.Length), stream.Id);
        UnderlyingConnection.ExportKeyingMaterial(label, streamContext, output);
    }

    /// <summary>Called when the underlying connection closes. Data that has already arrived can still be read.</summary>
    public void OnConnectionClosed(TransportCloseInfo info) => _closed.TrySetResult(info);

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    async ValueTask<int> ITransportStream.ReadAsync(Memory<byte> destination, CancellationToken cancellationToken)
    {
        try
        {
            var bytesRead = await stream.ReadAsync(destination, cancellationToken).ConfigureAwait(false);
            HasReceivedData = true;
            shared.OnDataReceived();
            return bytesRead;
        }
        catch (TransportException e)
        {
            throw TranslateException(e);
        }
    }

    ValueTask ITransportStream.WriteAsync(ReadOnlyMemory<byte> data, bool completeWrites, CancellationToken cancellationToken)
    {
        var write = stream.WriteAsync(data, completeWrites, cancellationToken);
        return write.IsCompletedSuccessfully ? write : AwaitAndTranslateAsync(write);
    }

    ValueTask ITransportStream.WaitAllAcknowledgedAsync(CancellationToken cancellationToken) =>
        AwaitAndTranslateAsync(stream.WaitAllAcknowledgedAsync(cancellationToken));

    void ITransportStream.CompleteWrites() => stream.CompleteWrites();

    void ITransportStream.Reset(CloseCode code) => Abort(code, code.Name);

    void ITransportStream.StopSending(CloseCode code) => Abort(code, code.Name);

    private bool TryClaimStream(TransportStreamDirection direction) =>
        direction == TransportStreamDirection.Bidirectional && Interlocked.Exchange(ref _isStreamClaimed, 1) == 0;

    private void Close(TransportCloseInfo info)
    {
        if (UnderlyingConnection.CloseInfo is { } closeInfo)
        {
            OnConnectionClosed(closeInfo);
        }
        else if (_closed.TrySetResult(info))
        {
            stream.Reset(info.Code);
            stream.StopSending(info.Code);
            shared.OnLinkClosed(this, info);
        }
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder))]
    private async ValueTask AwaitAndTranslateAsync(ValueTask operation)
    {
        try
        {
            await operation.ConfigureAwait(false);
        }
        catch (TransportException e)
        {
            throw TranslateException(e);
        }
    }

    private TransportException TranslateException(TransportException error)
    {
        if (error.Kind is TransportErrorKind.StreamReset or TransportErrorKind.StreamStopped)
            Close(new TransportCloseInfo(TransportCloseKind.Application, IsRemote: true, error.StreamCode, error.StreamCode.Name));
        else if (error.CloseInfo is { } closeInfo)
            OnConnectionClosed(closeInfo);
        return CloseInfo is { } info && info != error.CloseInfo ? CreateClosedException(info, error) : error;
    }

    private TransportException CreateClosedException(TransportCloseInfo info, Exception? cause) =>
        new(TransportErrorKind.ConnectionClosed, $"The link to {RemoteId:N} was {info}.", info, cause);
}
