using System.Runtime.CompilerServices;
using Mosaik.Networking.Protocol;
using Mosaik.Postcard;

namespace Mosaik.Networking.Driver;

/// <summary>The sending half of a link. Only one send may be pending at a time.</summary>
internal sealed class LinkSender : IDisposable
{
    /// <summary>Under a deadline, large writes are split into slices of this size so that progress can be reported.</summary>
    private const int SliceBytes = 64 * 1024;

    private readonly FrameWriter _writer = new();
    private int _busy;

    internal LinkSender(LinkState state, int maxPayload)
    {
        State = state;
        MaxPayload = maxPayload;
    }

    internal LinkState State { get; }

    /// <summary>The maximum payload length. Larger payloads are rejected before anything is written.</summary>
    public int MaxPayload { get; set; }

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
    /// <param name="count">The number of frames, or 0 for the leading part of a frame.</param>
    /// <param name="cancellationToken">Cancels the write and closes the link with code 102.</param>
    public ValueTask SendFramedAsync(ReadOnlyMemory<byte> frames, int count, CancellationToken cancellationToken = default)
    {
        Enter();
        return WriteAsync(frames, frames.Length - (count * FrameBuffer.HeaderLength), cancellationToken);
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        // If a write is pending, it still uses the buffer, so the buffer must not return to the pool. The write fails when the connection
        // closes, and the buffer is then garbage collected.
        if (Interlocked.Exchange(ref _busy, 1) == 0)
            _writer.Dispose();
    }

    private ValueTask<int> SendCore<T>(T value, IFrameCodec<T> codec, Deadline? deadline, CancellationToken token)
    {
        Enter();
        int length;
        try
        {
            length = Encode(value, codec);
        }
        catch
        {
            Leave();
            throw;
        }

        return FlushAsync(length, deadline, token);
    }

    private int Encode<T>(T value, IFrameCodec<T> codec)
    {
        _writer.Begin();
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
            _writer.Clear(); // no part of the batch has been sent yet
            throw new LinkException(
                LinkPhase.Send, LinkErrorKind.Encode, State.RemoteId, $"Cannot encode {typeof(T).DisplayName()}: {e.Message}", null, e);
        }

        return _writer.TryEnd(MaxPayload, out var length) ? length : throw DiscardTooLarge($"{length}");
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
    private async ValueTask<int> FlushAsync(int payloadBytes, Deadline? deadline, CancellationToken token)
    {
        try
        {
            var frames = _writer.Written;
            if (deadline is null || frames.Length <= SliceBytes)
            {
                await State.Stream.WriteAsync(frames, false, token).ConfigureAwait(false);
                deadline?.OnProgress(frames.Length);
            }
            else
            {
                for (var offset = 0; offset < frames.Length; offset += SliceBytes)
                {
                    var slice = frames.Slice(offset, Math.Min(SliceBytes, frames.Length - offset));
                    await State.Stream.WriteAsync(slice, false, token).ConfigureAwait(false);
                    deadline.OnProgress(slice.Length);
                }
            }

            State.Context.Metrics.OnSent(payloadBytes);
            State.SampleRtt();
            return payloadBytes;
        }
        catch (Exception e)
        {
            throw State.Translate(LinkPhase.Send, e, deadline, token);
        }
        finally
        {
            _writer.Clear();
            Leave();
        }
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder))]
    private async ValueTask WriteAsync(ReadOnlyMemory<byte> frames, int payloadBytes, CancellationToken token)
    {
        try
        {
            await State.Stream.WriteAsync(frames, false, token).ConfigureAwait(false);
            State.Context.Metrics.OnSent(payloadBytes);
            State.SampleRtt();
        }
        catch (Exception e)
        {
            throw State.Translate(LinkPhase.Send, e, null, token);
        }
        finally
        {
            Leave();
        }
    }

    private void Enter()
    {
        if (Interlocked.Exchange(ref _busy, 1) != 0)
            throw new InvalidOperationException("A link allows only one send at a time. Await the pending send before starting another.");
    }

    private void Leave() => Volatile.Write(ref _busy, 0);
}
