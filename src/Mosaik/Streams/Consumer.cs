using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using System.Threading.Channels;
using Mosaik.Primitives;
using Mosaik.Streams.Driver;
using Mosaik.Waiting;

namespace Mosaik.Streams;

/// <summary>
/// Receives the messages of a stream from all producers that this node has discovered, including producers that join later.
/// </summary>
/// <remarks>
/// <para>The consumer discovers producers, subscribes to each one separately, and resubscribes after failures. Each
/// producer's messages arrive in order, without duplicates, and without gaps while the connection lasts. Messages from
/// different producers interleave. When the queue is full, <see cref="ConsumerOptions{T}.QueueFullMode"/> determines
/// whether the consumer stops reading from the network (backpressure) or drops the oldest messages.</para> <para>Only
/// one read may be pending at a time, and all other members are thread-safe. A cancelled read does not consume a
/// message.</para> <para>A read throws <see cref="InvalidDataException"/> once if the consumer has skipped a message that it cannot
/// deserialize. <see cref="ConsumerOptions{T}.SkipUndecodable"/> lists the exceptions.</para>
/// </remarks>
/// <typeparam name="T">The message type.</typeparam>
public sealed class Consumer<T> : ChannelReader<T>, IAsyncEnumerable<T>, IAsyncDisposable, IDisposable
{
    private readonly ConsumerDriver<T> _driver;

    internal Consumer(ConsumerDriver<T> driver) => _driver = driver;

    /// <summary>The id of the stream.</summary>
    public StreamId StreamId => _driver.StreamId;

    /// <summary>The options with which the consumer was created.</summary>
    public ConsumerOptions<T> Options => _driver.Options;

    /// <summary>
    /// Whether the consumer's online condition is met. By default, it requires at least one connected producer.
    /// </summary>
    public bool IsOnline => _driver.IsOnline;

    /// <summary>
    /// Explains why a read would wait now, in sentences for people, or null if it would not wait. The exception of a canceled read contains
    /// the same text.
    /// </summary>
    public string? WaitReason => _driver.WaitReason;

    /// <summary>Awaitable conditions on the consumer, such as being online or subscribed.</summary>
    public StreamWhen When => _driver.When;

    /// <summary>A snapshot of the consumer's subscriptions to producers, excluding terminated ones.</summary>
    public IReadOnlyList<ChannelInfo> Producers => _driver.Channels.Snapshot;

    /// <summary>A snapshot of <see cref="Datums"/>, <see cref="Bytes"/> and <see cref="Uptime"/>.</summary>
    public StreamStats Stats => new(Datums, Bytes, Uptime);

    /// <summary>The number of messages that the application has read.</summary>
    public long Datums => _driver.MessageCount;

    /// <summary>The payload bytes of the messages that the application has read.</summary>
    public long Bytes => _driver.Bytes;

    /// <summary>How long at least one producer has been continuously connected, or null if none is connected.</summary>
    public TimeSpan? Uptime => _driver.Uptime;

    /// <inheritdoc/>
    /// <remarks>
    /// The task completes when the consumer or its network is closed and all messages have been read or discarded. It
    /// faults if the node has failed.
    /// </remarks>
    public override Task Completion => _driver.Drained;

    /// <inheritdoc/>
    public override bool CanCount => true;

    /// <inheritdoc/>
    public override int Count => _driver.Queue.Count;

    /// <inheritdoc/>
    public override bool CanPeek => true;

    internal ConsumerDriver<T> Driver => _driver;

    /// <inheritdoc/>
    public override bool TryPeek([MaybeNullWhen(false)] out T item)
    {
        var found = _driver.Queue.TryPeek(out var delivery);
        if (delivery.IsSkipMarker)
            return _driver.TryTake(out item); // throws, so that a loop that only peeks cannot wait at the marker forever
        item = delivery.Message!; // not null if found is true
        return found;
    }

    /// <inheritdoc/>
    public override bool TryRead([MaybeNullWhen(false)] out T item)
    {
        _driver.MarkCaller();
        return _driver.TryTake(out item);
    }

    /// <summary>Reads a message if one is available, and otherwise reports why not. Never waits.</summary>
    /// <param name="item">The message, if the result is <see cref="ReceiveResult.Item"/>.</param>
    public ReceiveResult TryReceive([MaybeNull] out T item)
    {
        if (TryRead(out item))
            return ReceiveResult.Item;
        return _driver.Queue.IsCompleted ? ReceiveResult.Closed : ReceiveResult.Empty;
    }

    /// <summary>Reads as many of the available messages as fit into a buffer. Never waits.</summary>
    /// <param name="items">The buffer that receives the messages.</param>
    /// <returns>The number of messages read.</returns>
    public int TryReceiveMany(Span<T> items)
    {
        _driver.MarkCaller();
        return _driver.TakeMany(items);
    }

    /// <inheritdoc/>
    /// <exception cref="ChannelClosedException">The node has failed, and no messages remain.</exception>
    /// <exception cref="InvalidOperationException">Another read is pending.</exception>
    public override ValueTask<bool> WaitToReadAsync(CancellationToken cancellationToken = default)
    {
        _driver.MarkCaller();
        return WaitForMessageAsync(cancellationToken);
    }

    /// <summary>Reads the next message, waiting until one is available.</summary>
    /// <param name="cancellationToken">A token that cancels the wait without consuming a message.</param>
    /// <exception cref="ChannelClosedException">The consumer or its network was closed, and everything was
    /// read.</exception>
    /// <exception cref="InvalidOperationException">Another read is pending.</exception>
    public override ValueTask<T> ReadAsync(CancellationToken cancellationToken = default)
    {
        if (cancellationToken.IsCancellationRequested)
            return ValueTask.FromCanceled<T>(cancellationToken);
        return TryRead(out var item) ? new ValueTask<T>(item) : WaitAndReadAsync(cancellationToken);
    }

    /// <summary>
    /// Waits for at least one message, and then reads as many of the available messages as fit into a buffer.
    /// </summary>
    /// <param name="items">The buffer that receives the messages. It must not be empty.</param>
    /// <param name="cancellationToken">A token that cancels the wait without consuming a message.</param>
    /// <returns>The number of messages read, or 0 if the stream is closed and no messages remain.</returns>
    /// <exception cref="InvalidOperationException">Another read is pending.</exception>
    public ValueTask<int> ReadBatchAsync(Memory<T> items, CancellationToken cancellationToken = default)
    {
        _driver.MarkCaller();
        return WaitAndReadBatchAsync(items, cancellationToken);
    }

    /// <inheritdoc/>
    public override IAsyncEnumerable<T> ReadAllAsync(CancellationToken cancellationToken = default) =>
        new ReadingLoop<T>(() => this, consumer => consumer.ReadUnmarkedAsync(cancellationToken));

    /// <summary>
    /// Yields messages until the consumer or its network is closed. The enumeration throws if it is cancelled or the
    /// node fails. Leaving the loop does not close the consumer, so dispose it, or use
    /// <see cref="NetworkStreams.ReadAllAsync{T}(ConsumerOptions{T}, CancellationToken)"/> instead.
    /// </summary>
    /// <param name="cancellationToken">A token that cancels the enumeration.</param>
    /// <exception cref="ChannelClosedException">The node has failed, and no messages remain.</exception>
    public IAsyncEnumerator<T> GetAsyncEnumerator(CancellationToken cancellationToken = default) =>
        ReadAllAsync(CancellationToken.None).GetAsyncEnumerator(cancellationToken);

    /// <summary>
    /// Evaluates <see cref="ConsumerOptions{T}.SubscribeIf"/>, <see cref="ConsumerOptions{T}.RankBy"/> and the ticket validators again for all
    /// producers, in the background. Call it when a rule depends on application state that has changed.
    /// </summary>
    public void Reevaluate() => _driver.Reevaluate();

    /// <summary>Closes all subscriptions and discards unread messages. Completes within half a second.</summary>
    public ValueTask DisposeAsync() => _driver.DisposeAsync();

    /// <summary>Blocks on <see cref="DisposeAsync"/>, for service providers that are disposed synchronously.</summary>
    void IDisposable.Dispose() => NodeWork.Block(() => DisposeAsync().AsTask());

    internal async IAsyncEnumerable<T> ReadUnmarkedAsync([EnumeratorCancellation] CancellationToken cancellationToken)
    {
        while (await WaitForMessageAsync(cancellationToken).ConfigureAwait(false))
            while (_driver.TryTake(out var item))
                yield return item;
    }

    private ValueTask<bool> WaitForMessageAsync(CancellationToken cancellationToken)
    {
        try
        {
            return _driver.Queue.WaitToReadAsync(cancellationToken);
        }
        catch (InvalidOperationException error)
        {
            throw new InvalidOperationException(
                "Another read is already pending on this consumer. Read from one place at a time, or create a "
                + "consumer for each reader.", error);
        }
    }

    private async ValueTask<int> WaitAndReadBatchAsync(Memory<T> items, CancellationToken cancellationToken)
    {
        if (items.IsEmpty)
            throw new ArgumentException("The buffer must have room for at least one message.", nameof(items));
        while (await WaitForMessageAsync(cancellationToken).ConfigureAwait(false))
            if (_driver.TakeMany(items.Span) is var count and > 0)
                return count;
        return 0;
    }

    private async ValueTask<T> WaitAndReadAsync(CancellationToken cancellationToken)
    {
        while (await WaitForMessageAsync(cancellationToken).ConfigureAwait(false))
            if (_driver.TryTake(out var item))
                return item;
        throw _driver.CreateClosedException();
    }
}
