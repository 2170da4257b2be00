using System.Threading.Channels;
using Mosaik.Diagnostics;
using Mosaik.Primitives;
using Mosaik.Streams.Driver;
using Mosaik.Streams.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Streams;

/// <summary>Publishes messages on a stream. Each message is sent to all currently subscribed consumers.</summary>
/// <remarks>
/// <para>Delivery is at most once and in order for each consumer, starting when it subscribes. Messages are not
/// replayed. A write completes when the message is queued, not when it is delivered. Writes wait while the producer is
/// offline (by default, while no consumer is subscribed) and while a consumer lags by the buffer
/// size.</para> <para>This class is a thread-safe handle, and any number of handles can share one stream. Disposing the
/// last handle waits for the queued messages while their receivers make progress, and then closes the stream.</para>
/// </remarks>
/// <typeparam name="T">The message type.</typeparam>
public sealed class Producer<T> : ChannelWriter<T>, IAsyncDisposable, IDisposable
{
    private readonly NetworkStreams _streams;
    private readonly ProducerDriver<T> _driver;
    private readonly ProducerHandle _handle = new();

    internal Producer(NetworkStreams streams, ProducerDriver<T> driver)
    {
        _streams = streams;
        _driver = driver;
        When = driver.When;
    }

    /// <summary>The id of the stream.</summary>
    public StreamId StreamId => _driver.StreamId;

    /// <summary>The options with which the stream was created. All handles share them.</summary>
    public ProducerOptions<T> Options => _driver.Options;

    /// <summary>
    /// Whether the producer accepts messages, which requires that its online condition is met and this handle is open.
    /// </summary>
    public bool IsOnline => _driver.IsOnline && !_handle.IsClosed;

    /// <summary>
    /// Explains why a write would wait now, in sentences for people, or null if it would not wait. The exception of a canceled write contains
    /// the same text.
    /// </summary>
    public string? WaitReason => _handle.IsClosed ? null : _driver.WaitReason;

    /// <summary>Awaitable conditions on the producer, such as being online or having subscribers.</summary>
    public StreamWhen When { get; }

    /// <summary>A snapshot of the consumers' subscriptions, excluding terminated ones.</summary>
    public IReadOnlyList<ChannelInfo> Consumers => _driver.Channels.Snapshot;

    /// <summary>
    /// Queues a message for sending if that is possible immediately, and otherwise reports why not. Never waits.
    /// </summary>
    /// <param name="datum">The message, which is serialized during the call.</param>
    public SendResult TrySend(T datum) => Tracing.IsEnabled ? TrySendTraced(datum) : _driver.TrySend(datum, _handle);

    /// <inheritdoc/>
    /// <remarks>
    /// Returns true only for <see cref="SendResult.Accepted"/>. Use <see cref="TrySend"/> to find out why a message was
    /// not accepted.
    /// </remarks>
    public override bool TryWrite(T item) => TrySend(item) == SendResult.Accepted;

    /// <summary>
    /// Queues a message for sending. Waits until the producer is online, earlier writes have been queued, and the
    /// buffer has space.
    /// </summary>
    /// <param name="item">The message, which is serialized during the call.</param>
    /// <param name="cancellationToken">A token that cancels a waiting write. The message is then not sent.</param>
    /// <exception cref="ChannelClosedException">The handle, the stream or the network was closed.</exception>
    /// <exception cref="DatumEncodingException">The message could not be serialized.</exception>
    /// <exception cref="DatumTooLargeException">The serialized message exceeds the stream's size limit.</exception>
    /// <exception cref="StreamCycleException">The write would wait for the handler or reading loop that makes it, and the reserve is used up.</exception>
    public override ValueTask WriteAsync(T item, CancellationToken cancellationToken = default) =>
        Tracing.IsEnabled ? SendTracedAsync(item, recipients: null, cancellationToken) : _driver.SendAsync(item, _handle, cancellationToken);

    /// <inheritdoc/>
    public override async ValueTask<bool> WaitToWriteAsync(CancellationToken cancellationToken = default)
    {
        try
        {
            await _driver.WaitForCapacityAsync(_handle, cancellationToken).ConfigureAwait(false);
            return true;
        }
        catch (ChannelClosedException)
        {
            return false;
        }
    }

    /// <summary>
    /// Waits until the node of every currently subscribed consumer has acknowledged all messages queued before this
    /// call. It does not wait for later messages, or for consumers that disconnect. It also waits until each shared subscription
    /// has finished those messages. A consumer with <see cref="QueueFullMode.DropOldest"/> is awaited only if the producer would be offline without such consumers.
    /// </summary>
    /// <param name="cancellationToken">A token that cancels the wait.</param>
    /// <exception cref="MessagesLostException">A shared subscription has given up a message during this flush, or one that no flush has reported yet.</exception>
    public ValueTask FlushAsync(CancellationToken cancellationToken = default) => _driver.FlushAsync(cancellationToken);

    /// <summary>Opens another handle to the same stream.</summary>
    /// <exception cref="ChannelClosedException">This handle, the stream or the network was closed.</exception>
    public Producer<T> Clone() => !_handle.IsClosed && _driver.TryOpenHandle()
        ? new Producer<T>(_streams, _driver)
        : throw _driver.CreateClosedException();

    /// <summary>
    /// Evaluates <see cref="ProducerOptions{T}.AcceptIf"/> and the ticket validators again for all consumers, in the
    /// background. Call it when a rule depends on application state that has changed.
    /// </summary>
    public void Reevaluate() => _driver.Reevaluate();

    /// <summary>
    /// Closes this handle, and fails the writes that are waiting on it. Closing the last handle closes the stream.
    /// </summary>
    /// <param name="error">Ignored. Consumers are notified that the stream is closed, but not why.</param>
    public override bool TryComplete(Exception? error = null)
    {
        if (!_handle.TryClose())
            return false;
        _streams.Release(_driver, _handle);
        return true;
    }

    /// <summary>
    /// Closes this handle. If it is the last handle, the task completes when the queued messages have been sent and all
    /// links are closed.
    /// </summary>
    public async ValueTask DisposeAsync()
    {
        TryComplete();
        if (_driver.IsClosed)
            await _driver.WhenClosedAsync().ConfigureAwait(false);
    }

    /// <summary>Blocks on <see cref="DisposeAsync"/>, for service providers that are disposed synchronously.</summary>
    void IDisposable.Dispose() => NodeWork.Block(() => DisposeAsync().AsTask());

    /// <summary>Queues a message for some subscriptions, or for all if <paramref name="recipients"/> is null.</summary>
    internal ValueTask WriteToAsync(List<Backlog>? recipients, T datum) =>
        Tracing.IsEnabled ? SendTracedAsync(datum, recipients, CancellationToken.None) : QueueAsync(datum, recipients, CancellationToken.None);

    internal ChannelClosedException CreateClosedException() => _driver.CreateClosedException();

    private ValueTask QueueAsync(T datum, List<Backlog>? recipients, CancellationToken cancellationToken) =>
        recipients is null ? _driver.SendAsync(datum, _handle, cancellationToken) : _driver.SendToAsync(recipients, datum, _handle);

    private SendResult TrySendTraced(T datum)
    {
        var span = StreamTrace.StartPublishSpan(_driver);
        Exception? error = null;
        try
        {
            using var scope = Tracing.MakeCurrent(span); // members continue this span
            var result = _driver.TrySend(datum, _handle);
            span?.SetTag("mosaik.result", result.ToString());
            return result;
        }
        catch (Exception e)
        {
            error = e;
            throw;
        }
        finally
        {
            Tracing.StopSpan(span, error);
        }
    }

    /// <summary>Sends within a tracing span. Synchronous exceptions are still thrown synchronously.</summary>
    private ValueTask SendTracedAsync(T datum, List<Backlog>? recipients, CancellationToken cancellationToken)
    {
        var span = StreamTrace.StartPublishSpan(_driver);
        ValueTask sendTask;
        try
        {
            using var scope = Tracing.MakeCurrent(span); // members continue this span
            sendTask = QueueAsync(datum, recipients, cancellationToken);
        }
        catch (Exception error)
        {
            Tracing.StopSpan(span, error);
            throw;
        }

        if (span is null)
            return sendTask;
        if (!sendTask.IsCompletedSuccessfully)
            return Tracing.ObserveAsync(span, sendTask);
        Tracing.StopSpan(span);
        return sendTask;
    }
}
