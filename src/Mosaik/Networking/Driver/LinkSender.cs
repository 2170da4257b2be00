using System.Runtime.CompilerServices;
using Mosaik.Networking.Protocol;
using Mosaik.Postcard;

namespace Mosaik.Networking.Driver;

/// <summary>The sending half of a link (a QUIC stream of length-prefixed frames). Only one send may be pending at a time.</summary>
internal sealed class LinkSender(LinkState state, int maxPayload) : IDisposable
{
    /// <summary>Under a deadline, large writes are split into slices of this size so that progress can be reported.</summary>
    private const int SliceBytes = 64 * 1024;

    private readonly FrameWriter _writer = new();
    private int _isSending;
    private long _writtenBytes;

    internal LinkState State { get; } = state;

    /// <summary>The bytes of all sends that have begun, including their headers.</summary>
    public long WrittenBytes => Volatile.Read(ref _writtenBytes);

    /// <summary>The maximum payload length. Larger payloads are rejected before anything is written.</summary>
    public int MaxPayload { get; set; } = maxPayload;

    /// <summary>Sends one message. An encoding failure is thrown synchronously and leaves the link open.</summary>
    /// <returns>The payload length, once the transport has accepted the data.</returns>
    public ValueTask<int> SendAsync<T>(T value, IFrameCodec<T> codec, CancellationToken cancellationToken = default) =>
        SendCore(value, codec, null, cancellationToken);

    /// <inheritdoc cref="SendAsync{T}(T, IFrameCodec{T}, CancellationToken)"/>
    public ValueTask<int> SendAsync<T>(T value, IFrameCodec<T> codec, Deadline deadline) =>
        SendCore(value, codec, deadline, deadline.Token);

    /// <summary>Sends one payload without encoding it.</summary>
    public ValueTask<int> SendRawAsync(ReadOnlyMemory<byte> payload, CancellationToken cancellationToken = default) =>
        SendAsync(payload, RawCodec.Instance, cancellationToken);

    /// <inheritdoc cref="SendRawAsync(ReadOnlyMemory{byte}, CancellationToken)"/>
    public ValueTask<int> SendRawAsync(ReadOnlyMemory<byte> payload, Deadline deadline) =>
        SendAsync(payload, RawCodec.Instance, deadline);

    /// <summary>Writes data that is already framed, so that a batch can be encoded once and sent to many links without copying.</summary>
    /// <param name="frames">Headers and payloads; must not change until the task completes.</param>
    /// <param name="frameCount">
    /// The number of frame headers to subtract from the sent-bytes metric: one per frame, or 0 for the leading part of a frame.
    /// </param>
    /// <param name="cancellationToken">Cancels the write and closes the link with close code 102 (cancelled).</param>
    public ValueTask SendFramedAsync(ReadOnlyMemory<byte> frames, int frameCount, CancellationToken cancellationToken = default)
    {
        BeginSend();
        Volatile.Write(ref _writtenBytes, _writtenBytes + frames.Length);
        return WriteFramedAsync(frames, frames.Length - (frameCount * FrameBuffer.HeaderLength), cancellationToken);
    }

    public void Dispose()
    {
        // If a write is pending, it still uses the buffer, so the buffer must not return to the pool. The write fails when the connection
        // closes, and the buffer is then garbage collected.
        if (Interlocked.Exchange(ref _isSending, 1) == 0)
            _writer.Dispose();
    }

    private ValueTask<int> SendCore<T>(T value, IFrameCodec<T> codec, Deadline? deadline, CancellationToken token)
    {
        BeginSend();
        int length;
        try
        {
            length = Encode(value, codec);
        }
        catch
        {
            EndSend();
            throw;
        }

        return WriteEncodedMessageAsync(length, deadline, token);
    }

    private int Encode<T>(T value, IFrameCodec<T> codec)
    {
        _writer.BeginFrame();
        _writer.MaxValueBytes = MaxPayload;
        try
        {
            codec.Encode(value, _writer);
        }
        catch (OutputLimitException e)
        {
            throw DiscardTooLarge($"at least {e.MinimumBytes}");
        }
        catch (Exception e)
        {
            _writer.Clear(); // no part of the frame has been sent yet
            throw new LinkException(
                LinkPhase.Send, LinkErrorKind.Encode, State.RemoteId, $"Cannot encode {typeof(T).GetDisplayName()}: {e.Message}", null, e);
        }

        return _writer.TryEndFrame(MaxPayload, out var length) ? length : throw DiscardTooLarge($"{length}");
    }

    private LinkException DiscardTooLarge(string length)
    {
        _writer.Clear();
        return new LinkException(
            LinkPhase.Send,
            LinkErrorKind.FrameTooLarge,
            State.RemoteId,
            $"The message is {length} bytes, which exceeds the limit of {MaxPayload} bytes.");
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<int> WriteEncodedMessageAsync(int payloadBytes, Deadline? deadline, CancellationToken token)
    {
        try
        {
            var frames = _writer.WrittenMemory;
            Volatile.Write(ref _writtenBytes, _writtenBytes + frames.Length);
            if (deadline is null || frames.Length <= SliceBytes)
            {
                await State.Stream.WriteAsync(frames, completeWrites: false, token).ConfigureAwait(false);
                deadline?.OnProgress(frames.Length);
            }
            else
            {
                for (var offset = 0; offset < frames.Length; offset += SliceBytes)
                {
                    var slice = frames.Slice(offset, Math.Min(SliceBytes, frames.Length - offset));
                    await State.Stream.WriteAsync(slice, completeWrites: false, token).ConfigureAwait(false);
                    deadline.OnProgress(slice.Length);
                }
            }

            State.Context.Metrics.OnSent(payloadBytes);
            State.SampleRtt();
            return payloadBytes;
        }
        catch (Exception e)
        {
            throw State.TranslateException(LinkPhase.Send, e, deadline, token);
        }
        finally
        {
            _writer.Clear();
            EndSend();
        }
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder))]
    private async ValueTask WriteFramedAsync(ReadOnlyMemory<byte> frames, int payloadBytes, CancellationToken token)
    {
        try
        {
            await State.Stream.WriteAsync(frames, completeWrites: false, token).ConfigureAwait(false);
            State.Context.Metrics.OnSent(payloadBytes);
            State.SampleRtt();
        }
        catch (Exception e)
        {
            throw State.TranslateException(LinkPhase.Send, e, null, token);
        }
        finally
        {
            EndSend();
        }
    }

    private void BeginSend()
    {
        if (Interlocked.Exchange(ref _isSending, 1) != 0)
            throw new InvalidOperationException("A link allows only one send at a time. Await the pending send before starting another.");
    }

    private void EndSend() => Volatile.Write(ref _isSending, 0);
}
