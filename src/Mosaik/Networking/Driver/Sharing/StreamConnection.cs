using System.Buffers.Binary;
using System.Net;
using System.Runtime.CompilerServices;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Networking.Driver.Sharing;

/// <summary>
/// Presents one stream of a <see cref="SharedConnection"/> to a link as a single-stream connection with its own close code and keying
/// material (docs/protocol/links.md#shared-connections).
/// </summary>
/// <remarks>A close by the peer is detected only during a read or write.</remarks>
internal sealed class StreamConnection(SharedConnection shared, ITransportStream stream, bool isDialler) : ITransportConnection, ITransportStream
{
    private static long LastId;

    private readonly Completion<TransportCloseInfo> _closed = new(shared.Context.Scheduler);
    private int _isTaken;

    /// <summary>The connection that carries this stream.</summary>
    public SharedConnection Shared => shared;

    public bool WasHeard { get; private set; }

    /// <summary>A negative id, which cannot collide with the ids that transports assign.</summary>
    public long Id { get; } = Interlocked.Decrement(ref LastId);

    public PeerId RemoteId => Below.RemoteId;

    public string Alpn => shared.Carried.Alpn;

    public bool IsDialler => isDialler;

    public IPEndPoint RemoteEndPoint => Below.RemoteEndPoint;

    public TransportAddress RemoteAddress => Below.RemoteAddress;

    public TimeSpan? Rtt => Below.Rtt;

    public TransportCloseInfo? CloseInfo => _closed.TryGetResult(out var info) ? info : null;

    long ITransportStream.Id => stream.Id;

    TransportStreamDirection ITransportStream.Direction => TransportStreamDirection.Bidirectional;

    private ITransportConnection Below => shared.Connection;

    public ValueTask<ITransportStream> OpenStreamAsync(TransportStreamDirection direction, CancellationToken cancellationToken = default) =>
        isDialler && TryTake(direction) ? new(this) : throw new InvalidOperationException(
            "A link has only one stream, which the client opens.");

    public async ValueTask<ITransportStream> AcceptStreamAsync(TransportStreamDirection direction, CancellationToken cancellationToken = default)
    {
        if (!isDialler && TryTake(direction))
            return this;
        throw Closed(await _closed.WaitAsync(cancellationToken).ConfigureAwait(false), null);
    }

    public ValueTask CloseAsync(CloseCode code, string reason)
    {
        Abort(code, reason);
        return ValueTask.CompletedTask;
    }

    public void Abort(CloseCode code, string reason) => Close(new TransportCloseInfo(TransportCloseKind.Application, false, code, reason));

    public ValueTask<TransportCloseInfo> WaitClosedAsync(CancellationToken cancellationToken = default) => _closed.WaitAsync(cancellationToken);

    public void ExportKeyingMaterial(ReadOnlySpan<byte> label, ReadOnlySpan<byte> context, Span<byte> output)
    {
        var own = new byte[context.Length + sizeof(long)];
        context.CopyTo(own);
        BinaryPrimitives.WriteInt64BigEndian(own.AsSpan(context.Length), stream.Id);
        Below.ExportKeyingMaterial(label, own, output);
    }

    /// <summary>Called when the underlying connection closes. Data that has already arrived can still be read.</summary>
    public void OnEnded(TransportCloseInfo info) => _closed.TrySetResult(info);

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    async ValueTask<int> ITransportStream.ReadAsync(Memory<byte> destination, CancellationToken cancellationToken)
    {
        try
        {
            var read = await stream.ReadAsync(destination, cancellationToken).ConfigureAwait(false);
            WasHeard = true;
            shared.OnHeard();
            return read;
        }
        catch (TransportException e)
        {
            throw Translate(e);
        }
    }

    ValueTask ITransportStream.WriteAsync(ReadOnlyMemory<byte> data, bool completeWrites, CancellationToken cancellationToken)
    {
        var write = stream.WriteAsync(data, completeWrites, cancellationToken);
        return write.IsCompletedSuccessfully ? write : TranslateAsync(write);
    }

    ValueTask ITransportStream.WaitAllAcknowledgedAsync(CancellationToken cancellationToken) =>
        TranslateAsync(stream.WaitAllAcknowledgedAsync(cancellationToken));

    void ITransportStream.CompleteWrites() => stream.CompleteWrites();

    void ITransportStream.Reset(CloseCode code) => Abort(code, code.Name);

    void ITransportStream.StopSending(CloseCode code) => Abort(code, code.Name);

    private bool TryTake(TransportStreamDirection direction) =>
        direction == TransportStreamDirection.Bidirectional && Interlocked.Exchange(ref _isTaken, 1) == 0;

    private void Close(TransportCloseInfo info)
    {
        if (Below.CloseInfo is { } ended)
        {
            OnEnded(ended);
        }
        else if (_closed.TrySetResult(info))
        {
            stream.Reset(info.Code);
            stream.StopSending(info.Code);
            shared.OnClosed(this, info);
        }
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder))]
    private async ValueTask TranslateAsync(ValueTask operation)
    {
        try
        {
            await operation.ConfigureAwait(false);
        }
        catch (TransportException e)
        {
            throw Translate(e);
        }
    }

    private TransportException Translate(TransportException error)
    {
        if (error.Kind is TransportErrorKind.StreamReset or TransportErrorKind.StreamStopped)
            Close(new TransportCloseInfo(TransportCloseKind.Application, true, error.StreamCode, error.StreamCode.Name));
        else if (error.CloseInfo is { } ended)
            OnEnded(ended);
        return CloseInfo is { } info && info != error.CloseInfo ? Closed(info, error) : error;
    }

    private TransportException Closed(TransportCloseInfo info, Exception? cause) =>
        new(TransportErrorKind.ConnectionClosed, $"The link to {RemoteId:N} was {info}.", info, cause);
}
