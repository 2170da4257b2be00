using System.Buffers;
using System.Buffers.Binary;
using System.Diagnostics.CodeAnalysis;
using Mosaik.Functions.Protocol;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol;
using Mosaik.Networking.Transport;
using Mosaik.Postcard;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Functions.Driver;

/// <summary>
/// One end of the connection that carries all calls from one node to another (docs/protocol/functions.md#shared-connections). Small frames
/// are batched on the main stream, and each large frame has its own stream.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "The send loop disposes the buffers when the connection closes.")]
internal abstract class FunctionConnection(FunctionsContext context, PeerId peer)
{
    private const int MaxLargeTransfers = 8;
    private const long MaxUnsentBytes = 64 * 1024 * 1024;

    private readonly Lock _lock = new();
    private readonly Signal _hasFrames = new(context.Scheduler), _largeFrameReceived = new(context.Scheduler);
    private readonly List<(ulong Id, byte[] Prefix, byte[] Body)> _largeFrames = [];
    private FrameWriter _queued = new(), _sending = new();
    private Completion? _hasSpace;
    private LinkState? _main;
    private int _queuedCount, _largeSenders, _largeReceivers;
    private long _largeBytes, _receiveCount;
    private bool _isClosed;

    public PeerId Peer => peer;

    public ITransportConnection? Transport => _main?.Connection;

    protected FunctionsContext Context => context;

    /// <summary>The largest message size of the functions that have been bound on this connection.</summary>
    protected int MaxBodyBytes { get; set; }

    /// <summary>A number that grows while the peer is alive. Null if the transport does not count acknowledgements.</summary>
    protected long? Progress => _main?.Stream.AcknowledgedBytes + Volatile.Read(ref _receiveCount);

    // A node's connection to itself has only one stream.
    private bool IsLocal { get; } = peer == context.LocalId;

    public void Send(FunctionFrameKind kind, ulong id, ReadOnlySpan<byte> header = default)
    {
        Enqueue(kind, id, header, []);
        Flush(isAlone: false);
    }

    /// <summary>Sends the queued frames.</summary>
    /// <param name="isAlone">Whether no other call could share the packet, so that this thread should send it. The caller must then hold no lock.</param>
    public void Flush(bool isAlone)
    {
        if (isAlone)
            _hasFrames.SetInline();
        else
            _hasFrames.SetDeferred();
    }

    public void Abort(CloseCode code) => _main?.Abort(code);

    /// <summary>Handles a frame, and returns false if it is malformed. Large frames arrive concurrently with the others.</summary>
    protected abstract bool OnFrame(FunctionFrameKind kind, ulong id, ref PostcardReader header, ReadOnlySpan<byte> body);

    protected void Enqueue(FunctionFrameKind kind, ulong id, ReadOnlySpan<byte> header, byte[] body)
    {
        var prefix = new PostcardWriter(stackalloc byte[128]);
        prefix.Take(FrameBuffer.HeaderLength);
        prefix.WriteByte((byte)kind);
        prefix.WriteUInt64(id);
        prefix.WriteBytes(header);
        BinaryPrimitives.WriteInt32BigEndian(prefix.WrittenMutable, prefix.Position - FrameBuffer.HeaderLength + body.Length);
        lock (_lock)
        {
            if (!_isClosed)
                Append(id, prefix.Written, body);
        }

        prefix.Dispose();
    }

    /// <summary>Reads the peer's name, so that messages about its calls can show the name.</summary>
    protected void ReadName(ref PostcardReader header)
    {
        if (header.ReadString(RecentNames.MaxLength) is var name && RecentNames.IsValidName(name))
            peer.SetDisplayName(name);
    }

    /// <summary>Removes a call's large frame if its transfer has not started. Returns true if the peer will never receive the frame.</summary>
    protected bool Withdraw(ulong id)
    {
        lock (_lock)
        {
            if (_largeFrames.FindIndex(frame => frame.Id == id) is not (>= 0 and var index))
                return false;
            TakeLargeFrame(index);
            return true;
        }
    }

    /// <summary>Exchanges frames until the connection closes, and returns the reason.</summary>
    protected async Task<string> ExchangeAsync(ITransportConnection connection, ITransportStream stream)
    {
        var main = _main = new LinkState(context.Node.Links, WireProtocol.SharedFunctions, connection, stream, context.Termination);
        context.Node.Links.Metrics.OnOpened();
        context.Tasks.Start(() => AbortOnFailureAsync(SendBatchesAsync(main)));
        context.Tasks.Start(() => AbortOnFailureAsync(AcceptLargeFramesAsync(connection)));
        await AbortOnFailureAsync(ReceiveBatchesAsync(main)).ConfigureAwait(false);
        lock (_lock)
            _isClosed = true;
        _hasFrames.Set();
        main.UnregisterOwnerToken();
        return $"The connection was lost ({await connection.WaitClosedAsync().ConfigureAwait(false)}).";
    }

    private void Append(ulong id, ReadOnlySpan<byte> prefix, byte[] body)
    {
        if (body.Length <= FunctionWire.MaxInlineBytes)
        {
            _queued.Write(prefix);
            _queued.Write<byte>(body);
            _queuedCount++;
            return;
        }

        _largeFrames.Add((id, prefix.ToArray(), body));
        _largeBytes += body.Length;
        if (IsLocal || _largeSenders == MaxLargeTransfers)
            return;
        _largeSenders++;
        context.Tasks.Start(() => AbortOnFailureAsync(SendLargeFramesAsync(Transport!))); // a body is sent only after a binding
    }

    private (byte[] Prefix, byte[] Body) TakeLargeFrame(int index)
    {
        var (_, prefix, body) = _largeFrames[index];
        _largeFrames.RemoveAt(index);
        _largeBytes -= body.Length;
        ReportSpace();
        return (prefix, body);
    }

    private async Task AbortOnFailureAsync(ValueTask work)
    {
        try
        {
            await work.ConfigureAwait(false);
        }
        catch (Exception error) when (error is MosaikException or TransportException or OperationCanceledException)
        {
            FunctionsLog.ConnectionClosed(context.Logger, peer, error.Message);
            Abort(CloseCode.Cancelled);
            lock (_lock)
            {
                _isClosed = true;
                ReportSpace();
            }
        }
    }

    private async ValueTask SendBatchesAsync(LinkState main)
    {
        using var sender = new LinkSender(main, int.MaxValue);
        while (true)
        {
            await _hasFrames.WaitAsync().ConfigureAwait(false);
            int count;
            (byte[] Prefix, byte[] Body)? largeFrame;
            lock (_lock)
            {
                if (_isClosed)
                    break;
                (_queued, _sending) = (_sending, _queued);
                count = _queuedCount;
                _queuedCount = 0;
                largeFrame = IsLocal && _largeFrames.Count > 0 ? TakeLargeFrame(0) : null;
                ReportSpace();
            }

            // One large frame per batch bounds the buffer, and lets small frames overtake the other large frames.
            if (largeFrame is { } frame)
            {
                _sending.Write<byte>(frame.Prefix);
                _sending.Write<byte>(frame.Body);
                count++;
                _hasFrames.Set();
            }

            if (count > 0)
                await sender.SendFramedAsync(_sending.WrittenMemory, count).ConfigureAwait(false);
            _sending.Clear();
        }

        _queued.Dispose();
        _sending.Dispose();
    }

    private async ValueTask SendLargeFramesAsync(ITransportConnection connection)
    {
        while (true)
        {
            byte[] prefix, body;
            lock (_lock)
            {
                if (_isClosed || _largeFrames.Count == 0)
                {
                    _largeSenders--;
                    return;
                }

                (prefix, body) = TakeLargeFrame(0);
            }

            var stream = await connection.OpenStreamAsync(TransportStreamDirection.Unidirectional).ConfigureAwait(false);
            await stream.WriteAsync(prefix).ConfigureAwait(false);
            await stream.WriteAsync(body, completeWrites: true).ConfigureAwait(false);
            context.Node.Links.Metrics.OnSent(body.Length);
        }
    }

    private async ValueTask ReceiveBatchesAsync(LinkState main)
    {
        using var receiver = new LinkReceiver(main, FunctionWire.MaxHeaderBytes + (IsLocal ? FunctionWire.MaxMessageBytes : FunctionWire.MaxInlineBytes));
        while (true)
        {
            var frame = await receiver.ReceiveAsync().ConfigureAwait(false);
            Interlocked.Increment(ref _receiveCount);
            do
                Dispatch(receiver, frame.Span, isLarge: false);
            while (receiver.TryReceive(out frame));
            await WaitForSpaceAsync(main.Connection).ConfigureAwait(false);
        }
    }

    private async ValueTask AcceptLargeFramesAsync(ITransportConnection connection)
    {
        while (true)
        {
            var stream = await connection.AcceptStreamAsync(TransportStreamDirection.Unidirectional).ConfigureAwait(false);
            Interlocked.Increment(ref _largeReceivers);
            context.StartApplicationCode(() => AbortOnFailureAsync(ReceiveLargeFrameAsync(connection, stream)));
            while (Volatile.Read(ref _largeReceivers) >= 2 * MaxLargeTransfers)
                await _largeFrameReceived.WaitAsync().ConfigureAwait(false);
            await WaitForSpaceAsync(connection).ConfigureAwait(false);
        }
    }

    private async ValueTask ReceiveLargeFrameAsync(ITransportConnection connection, ITransportStream stream)
    {
        try
        {
            var state = new LinkState(context.Node.Links, WireProtocol.SharedFunctions, connection, stream, CancellationToken.None);
            using var receiver = new LinkReceiver(state, FunctionWire.MaxHeaderBytes + MaxBodyBytes);
            receiver.PartialMessageReceived = () => Interlocked.Increment(ref _receiveCount);
            Dispatch(receiver, (await receiver.ReceiveAsync().ConfigureAwait(false)).Span, isLarge: true);
            if (await stream.ReadAsync(new byte[1]).ConfigureAwait(false) > 0) // reading the end releases the stream
                throw receiver.AbortUndecodable(new DecodeError("The stream of a large frame has further data.", 0));
        }
        finally
        {
            Interlocked.Decrement(ref _largeReceivers);
            _largeFrameReceived.Set();
        }
    }

    private void Dispatch(LinkReceiver receiver, ReadOnlySpan<byte> frame, bool isLarge)
    {
        var reader = new PostcardReader(frame);
        var kind = (FunctionFrameKind)reader.ReadByte();
        var id = reader.ReadUInt64();
        var header = new PostcardReader(reader.ReadBytes(FunctionWire.MaxHeaderBytes));
        var isIgnored = isLarge && kind is not (FunctionFrameKind.Call or FunctionFrameKind.Reply);
        if (!reader.IsValid() || (!isIgnored && !OnFrame(kind, id, ref header, reader.Unread)))
            throw receiver.AbortUndecodable(new DecodeError($"A frame of the kind {kind} is malformed.", reader.Position));
    }

    /// <summary>Applies backpressure to a caller that does not read its replies. A caller always reads, so the two ends cannot deadlock.</summary>
    private ValueTask WaitForSpaceAsync(ITransportConnection connection)
    {
        if (connection.IsDialler)
            return default;
        lock (_lock)
            return HasSpace() ? default : (_hasSpace ??= new Completion(context.Scheduler)).WaitAsync();
    }

    private bool HasSpace() => _isClosed || _largeBytes + _queued.WrittenMemory.Length <= MaxUnsentBytes;

    private void ReportSpace()
    {
        if (_hasSpace is null || !HasSpace())
            return;
        _hasSpace.TrySetResult();
        _hasSpace = null;
    }
}
