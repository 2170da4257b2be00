using System.Runtime.CompilerServices;
using Mosaik.Networking.Protocol;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Networking.Driver;

/// <summary>The receiving half of a link (a QUIC stream of length-prefixed frames). Only one receive may be pending at a time.</summary>
/// <remarks>
/// One transport read may contain many frames. After <see cref="ReceiveAsync(CancellationToken)"/>, <see cref="TryReceive"/> returns the
/// remaining frames without waiting. A payload is valid until the next call. To bound memory, reading a frame beyond its first MiB waits
/// for a permit from the protocol's <see cref="FrameBudget"/>, if the protocol has one.
/// </remarks>
internal sealed class LinkReceiver(LinkState state, int maxPayload) : IDisposable
{
    private static readonly TimeSpan LargeFrameStallTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan LargeFrameTotalTimeout = TimeSpan.FromDays(1); // in effect unlimited while bytes keep arriving

    private readonly FrameBuffer _frames = new();
    private FrameBudget.Permit? _largeFramePermit;
    private long _bytesPendingInMetrics;
    private long _lastReadAt;
    private long _totalBytesRead;
    private int _isReceiving;

    internal LinkState State { get; } = state;

    /// <summary>The maximum payload length. A header that declares more closes the link. May be changed between messages.</summary>
    public int MaxPayload { get; set; } = maxPayload;

    /// <summary>
    /// If set, a message above <see cref="MaxPayload"/> is discarded and this callback receives its size. If null, such a message closes
    /// the link.
    /// </summary>
    public Action<uint>? OversizedMessageSkipped { get; set; }

    /// <summary>Called after each read that leaves a message incomplete. Must not block or throw.</summary>
    public Action? PartialMessageReceived { get; set; }

    /// <summary>The timestamp of the last read, including partial messages, on the node's clock. It is 0 before the first read.</summary>
    public long LastReadAt => Volatile.Read(ref _lastReadAt);

    /// <summary>The total number of bytes read, including partial messages.</summary>
    public long TotalBytesRead => Volatile.Read(ref _totalBytesRead);

    /// <summary>The number of received bytes not yet consumed, including partial messages.</summary>
    public int BufferedBytes => _frames.BufferedBytes;

    private bool HasPartialMessage => _frames.DeclaredLength is { } length && length > _frames.BufferedBytes - FrameBuffer.HeaderLength;

    /// <summary>Receives the next message without decoding it. The payload is valid until the next call.</summary>
    public ValueTask<ReadOnlyMemory<byte>> ReceiveAsync(CancellationToken cancellationToken = default) =>
        ReceiveCore(deadline: null, cancellationToken);

    /// <inheritdoc cref="ReceiveAsync(CancellationToken)"/>
    public ValueTask<ReadOnlyMemory<byte>> ReceiveAsync(Deadline deadline) => ReceiveCore(deadline, deadline.Token);

    /// <summary>Waits for the first bytes of the next message or the end of the stream, without consuming them.</summary>
    public async ValueTask WaitForBytesAsync(CancellationToken cancellationToken)
    {
        BeginReceive();
        try
        {
            if (_frames.BufferedBytes > 0)
                return;
            var bytesRead = await State.Stream.ReadAsync(_frames.GetMemory()[..1], cancellationToken).ConfigureAwait(false);
            _frames.Advance(bytesRead);
            Volatile.Write(ref _totalBytesRead, _totalBytesRead + bytesRead);
        }
        catch (Exception e) when (e is not LinkException)
        {
            throw State.TranslateException(LinkPhase.Receive, e, deadline: null, cancellationToken);
        }
        finally
        {
            EndReceive();
        }
    }

    /// <summary>
    /// Returns the next message if it is already buffered. An oversized frame is not reported here, but by the next ReceiveAsync call.
    /// </summary>
    public bool TryReceive(out ReadOnlyMemory<byte> payload)
    {
        BeginReceive();
        try
        {
            ReleasePermit();
            if (_frames.TryRead(MaxPayload, out payload) != FrameStatus.Complete)
                return false;
            _bytesPendingInMetrics += payload.Length;
            return true;
        }
        finally
        {
            EndReceive();
        }
    }

    /// <summary>
    /// Releases a large message's buffer and <see cref="FrameBudget"/> permit before the next receive. Otherwise a caller that blocks after
    /// decoding would delay the peer's other large messages. The payload is invalid afterwards.
    /// </summary>
    public void ReleasePayload()
    {
        if (_largeFramePermit is null)
            return;
        BeginReceive();
        ReleasePermit();
        _frames.Shrink();
        EndReceive();
    }

    /// <summary>Decodes a payload. On failure, closes the link for a protocol violation and throws.</summary>
    public T Decode<T>(ReadOnlyMemory<byte> payload, IFrameCodec<T> codec)
    {
        if (codec.TryDecode(payload.Span, out var value, out var error))
            return value;
        throw AbortUndecodable(error);
    }

    /// <summary>Closes the link because a payload cannot be decoded, and returns the exception to throw.</summary>
    public LinkException AbortUndecodable(DecodeError error)
    {
        State.AbortForViolation("undecodable message", State.ViolationCode);
        var cause = new MosaikDecodeException(error.Reason, error.Offset);
        return new LinkException(
            LinkPhase.Receive, LinkErrorKind.Decode, State.RemoteId, $"{State.RemoteId:N}: {cause.Message}", null, cause);
    }

    public void Dispose()
    {
        FlushMetrics();

        // If a read is pending, it still uses the buffer, so the buffer must not return to the pool. The read fails when the connection
        // closes, and the buffer is then garbage collected.
        if (Interlocked.Exchange(ref _isReceiving, 1) != 0)
            return;
        ReleasePermit();
        _frames.Dispose();
    }

    private ValueTask<ReadOnlyMemory<byte>> ReceiveCore(Deadline? deadline, CancellationToken token)
    {
        BeginReceive();
        ReleasePermit();
        if (token.IsCancellationRequested || _frames.TryRead(MaxPayload, out var payload) != FrameStatus.Complete)
            return ReadAsync(deadline, token); // calls EndReceive when it completes
        _bytesPendingInMetrics += payload.Length;
        EndReceive();
        return new ValueTask<ReadOnlyMemory<byte>>(payload);
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<ReadOnlyMemory<byte>> ReadAsync(Deadline? deadline, CancellationToken token)
    {
        Deadline? largeFrameDeadline = null;
        long bytesToSkip = 0;
        try
        {
            token.ThrowIfCancellationRequested();
            while (true)
            {
                // Drop the rest of a skipped oversized frame, and then look for a complete frame in the buffer.
                bytesToSkip -= _frames.Discard(bytesToSkip);
                var payload = default(ReadOnlyMemory<byte>);
                var status = bytesToSkip > 0 ? FrameStatus.Incomplete : _frames.TryRead(MaxPayload, out payload);
                if (status == FrameStatus.Complete)
                {
                    _bytesPendingInMetrics += payload.Length;
                    FlushMetrics();
                    State.SampleRtt();
                    return payload;
                }

                if (status == FrameStatus.TooLarge)
                {
                    if (OversizedMessageSkipped is null || _frames.DeclaredLength is not { } size)
                        throw AbortTooLarge();
                    OversizedMessageSkipped(size);
                    bytesToSkip = FrameBuffer.HeaderLength + (long)size;
                    continue;
                }

                // More bytes are needed. Read a large frame only up to the threshold, and then wait for a memory permit.
                var memory = _frames.GetMemory();
                if (_largeFramePermit is null && _frames.DeclaredLength is { } declaredLength and > FrameBudget.PermitThreshold
                    && State.Context.GetFrameBudget(State.Protocol) is { } budget)
                {
                    var bytesBeforePermit = FrameBudget.PermitThreshold - _frames.BufferedBytes;
                    if (bytesBeforePermit > 0)
                    {
                        memory = memory[..Math.Min(bytesBeforePermit, memory.Length)];
                    }
                    else
                    {
                        _largeFramePermit = await budget.AcquireAsync(State.RemoteId, declaredLength, token).ConfigureAwait(false);
                        if (deadline is null)
                        {
                            // Without a deadline, a stalled sender could hold the permit forever.
                            deadline = largeFrameDeadline = new Deadline(State.Context.TimeProvider, LargeFrameTotalTimeout,
                                "Receiving a large message", State.RemoteId, LargeFrameStallTimeout, token);
                            token = largeFrameDeadline.Token;
                        }
                    }
                }

                var bytesRead = await State.Stream.ReadAsync(memory, token).ConfigureAwait(false);

                // Another task's continuation may be waiting to run on this thread. Move it to the thread pool, because this loop keeps
                // the thread for as long as reads complete synchronously.
                ContinuationChain.QueueSuccessor();
                if (bytesRead == 0)
                    throw AbortUnexpectedFin();
                _frames.Advance(bytesRead);
                Volatile.Write(ref _totalBytesRead, _totalBytesRead + bytesRead);
                Volatile.Write(ref _lastReadAt, State.Context.TimeProvider.GetTimestamp());
                deadline?.OnProgress(bytesRead);
                if (PartialMessageReceived is { } onPartialMessage && HasPartialMessage)
                    onPartialMessage();
            }
        }
        catch (Exception e) when (e is not LinkException)
        {
            FlushMetrics();
            throw State.TranslateException(LinkPhase.Receive, e, deadline, token);
        }
        finally
        {
            largeFrameDeadline?.Dispose();
            EndReceive();
        }
    }

    private LinkException AbortTooLarge()
    {
        var declaredLength = _frames.DeclaredLength;
        State.AbortForViolation("oversized frame", State.ViolationCode);
        return new LinkException(
            LinkPhase.Receive,
            LinkErrorKind.FrameTooLarge,
            State.RemoteId,
            $"{State.RemoteId:N} tried to send a message of {declaredLength} bytes, which exceeds the limit of {MaxPayload} bytes.");
    }

    private LinkException AbortUnexpectedFin()
    {
        State.Abort(CloseCode.UnexpectedClose);
        return new LinkException(
            LinkPhase.Receive,
            LinkErrorKind.UnexpectedClose,
            State.RemoteId,
            $"{State.RemoteId:N} finished its stream without closing the connection.");
    }

    private void ReleasePermit()
    {
        _largeFramePermit?.Dispose();
        _largeFramePermit = null;
    }

    private void FlushMetrics()
    {
        if (_bytesPendingInMetrics == 0)
            return;
        State.Context.Metrics.OnReceived(_bytesPendingInMetrics);
        _bytesPendingInMetrics = 0;
    }

    private void BeginReceive()
    {
        if (Interlocked.Exchange(ref _isReceiving, 1) != 0)
            throw new InvalidOperationException(
                "A link allows only one receive at a time. Await the pending receive before starting another.");
    }

    private void EndReceive() => Volatile.Write(ref _isReceiving, 0);
}
