using System.Diagnostics.CodeAnalysis;
using System.Runtime.InteropServices;
using Mosaik.Diagnostics;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Streams.Driver;

/// <content>What a connected subscription does with the bytes: cut, decode, deliver, and tell what gets lost.</content>
internal sealed partial class IncomingSubscription<T>
{
    /// <summary>
    /// What waits no longer than it takes to wake another thread. With more to come, the application begins meanwhile.
    /// </summary>
    private const int FewBytes = 4 * 1024;

    /// <summary>The most messages that are queued with one lock. A batch also ends once it has <see cref="FewBytes"/>.</summary>
    private const int MaxBatch = 64;

    /// <summary>How long a producer has to show that it is the process that it was.</summary>
    private static readonly TimeSpan AnswerTimeout = TimeSpan.FromSeconds(1);

    private readonly List<Delivery<T>> _batch = [];
    private readonly Signal _word; // there is something to say to the producer
    private int _isInDoubt;
    private int _owesEmptyFrame;
    private long _refused;
    private int _waits; // beginnings and ends of waits for the application: odd while it waits
    private int _toldWaits;

    /// <summary>
    /// The application has taken something. A producer whose datums had to wait for that is told, since flow control shows it
    /// only when much has been taken. Called by one loop.
    /// </summary>
    public void TellTaken()
    {
        var waits = Volatile.Read(ref _waits);
        if (!_isHeard || (waits == _toldWaits && waits % 2 == 0))
            return; // it does not want to know, or had not to wait since the last time
        _toldWaits = waits;
        Volatile.Write(ref _owesEmptyFrame, 1);
        _word.Set();
    }

    /// <summary>
    /// Asks the producer whether it still is the process that it was when the connection was made; if not, the next one is
    /// made at once. False if there is no connection.
    /// </summary>
    public bool TryAsk()
    {
        if (_connected is null)
            return false;
        Volatile.Write(ref _isInDoubt, 1);
        _word.Set();
        return true;
    }

    /// <summary>Receives until the link ends, and says meanwhile what there is to say.</summary>
    private async ValueTask ReceiveAsync(Link link, ChannelInfo channel)
    {
        using var ended = new CancellationTokenSource();
        var back = _consumer.Options.Reading?.OnConnected(link, _word);
        var speaking = _context.Scheduler.Start(() => SpeakAsync(link, back, ended.Token));
        var watching = WatchAsync(link, channel, ended.Token);
        try
        {
            await ReceiveAsync(link.Receiver, channel).ConfigureAwait(false);
        }
        finally
        {
            back?.OnEnded();
            ended.Cancel();
            await speaking.ConfigureAwait(false);
            await watching.ConfigureAwait(false);
        }
    }

    /// <summary>Who is dropped for not reading would find that out only by reading on: it is told at once.</summary>
    private async Task WatchAsync(Link link, ChannelInfo channel, CancellationToken ended)
    {
        try
        {
            if ((await link.Connection.WaitClosedAsync(ended).ConfigureAwait(false)).RemoteCode != CloseCode.TooSlow)
                return;
            _hasToldTooSlow = true;
            _consumer.SetState(channel, ChannelState.Connecting);
            TellTooSlow();
        }
        catch (OperationCanceledException)
        {
            // The reading has ended first, and tells how.
        }
    }

    private async Task SpeakAsync(Link link, IBackChannel? back, CancellationToken ended)
    {
        var inDoubt = false;
        try
        {
            while (await _word.WaitAsync(ended).ConfigureAwait(false))
            {
                while (back?.TakeMessage() is { } message)
                    await link.SendRawAsync(message, ended).ConfigureAwait(false);
                inDoubt = Interlocked.Exchange(ref _isInDoubt, 0) != 0;
                if (Interlocked.Exchange(ref _owesEmptyFrame, 0) == 0 && !inDoubt)
                    continue;
                await link.SendRawAsync(ReadOnlyMemory<byte>.Empty, ended).ConfigureAwait(false);
                if (!inDoubt)
                    continue;
                using var deadline = new Deadline(
                    _context.TimeProvider, AnswerTimeout, "Asking", ProducerId, cancellationToken: ended);
                await link.WaitAllAcknowledgedAsync(deadline.Token).ConfigureAwait(false);
                inDoubt = false;
            }
        }
        catch (Exception error) when (error is OperationCanceledException or MosaikException)
        {
            // The link has ended, or ends now because nobody has answered.
            _endedInDoubt = inDoubt;
            link.Abort(CloseCode.Cancelled);
        }
    }

    /// <summary>Cuts, decodes and delivers until the link ends; a full queue stops the reading.</summary>
    private async ValueTask ReceiveAsync(LinkReceiver receiver, ChannelInfo channel)
    {
        receiver.MaxPayload = _consumer.MaxDatumBytes;
        if (_consumer.Options.SkipUndecodable)
            receiver.TooLargeSkipped = OnTooLarge;
        while (true)
        {
            var payload = await receiver.ReceiveAsync(_stop.Token).ConfigureAwait(false);
            try
            {
                DecodeBatch(receiver, channel, payload);
                for (var i = _consumer.Queue.PostMany(CollectionsMarshal.AsSpan(_batch), receiver.Buffered <= FewBytes); i < _batch.Count; i++)
                {
                    if (_consumer.TryDeliver(_batch[i], _readsAhead))
                        continue;
                    receiver.ReleasePayload(); // the application may take its time
                    Volatile.Write(ref _waits, _waits + 1);
                    if (!await _consumer.DeliverAsync(_batch[i], _stop.Token).ConfigureAwait(false))
                        return;
                    Volatile.Write(ref _waits, _waits + 1);
                    _consumer.OnRoomMade();
                }
            }
            finally
            {
                _batch.Clear();
            }
        }
    }

    /// <summary>Decodes a message and the buffered ones after it, as far as the queue has room for them.</summary>
    private void DecodeBatch(LinkReceiver receiver, ChannelInfo channel, ReadOnlyMemory<byte> payload)
    {
        var (limit, count, bytes) = (Math.Min(MaxBatch, _consumer.Queue.Room), 0, 0L);
        try
        {
            do
            {
                _received++;
                count++;
                bytes += payload.Length;
                if (TryDecode(receiver, payload.Span, out var datum) && _filter?.Matches(datum) != false)
                    _batch.Add(new Delivery<T>(datum, payload.Length));
            }
            while (count < limit && bytes < FewBytes && receiver.TryReceive(out payload));
        }
        catch
        {
            FlushBatch();
            throw;
        }
        finally
        {
            channel.Count(count, bytes);
            _context.Metrics.Arrived(_consumer.Labels, count, bytes);
        }
    }

    /// <summary>Queues the messages that precede a loss or an error, so that they are neither lost with it nor overtaken by its report.</summary>
    private void FlushBatch()
    {
        foreach (var delivery in _batch)
            _consumer.Queue.TryPostBeyond(delivery);
        _batch.Clear();
    }

    /// <summary>
    /// False for a datum that is left out because it cannot be decoded; where that is not wanted the link ends.
    /// </summary>
    private bool TryDecode(LinkReceiver receiver, ReadOnlySpan<byte> payload, [MaybeNullWhen(false)] out T datum)
    {
        Exception? failure = null;
        try
        {
            if (_codec.TryDecode(payload, out datum))
                return true;
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            failure = error; // user code that should have said no: bytes of a peer must not end the subscription
        }

        datum = default;
        _refused++;
        FlushBatch();
        if (!_consumer.Options.SkipUndecodable)
        {
            var reason = ReasonOf(failure, payload);
            _consumer.TellLoss(ProducerId, DatumLossCause.Undecodable, reason);
            throw receiver.Undecodable(new DecodeError(reason, 0));
        }

        _context.Metrics.Undecodable(_consumer.Labels);
        var isLogged = _undecodableLog.TryPass(nameof(TryDecode), out var suppressed);
        if (!isLogged && _consumer.Options.OnLoss is null)
            return false;
        var problem = ReasonOf(failure, payload);
        if (isLogged)
        {
            StreamsLog.UndecodableSkipped(_context.Logger, _consumer.Name, ProducerId, problem, _refused, _received, suppressed);
            NoteUndecodable();
        }

        _consumer.TellLoss(ProducerId, DatumLossCause.Undecodable, problem);
        return false;
    }

    private void NoteUndecodable() => _context.Note(
        new NodeEvent(NodeEventKind.Undecodable, ProducerId) { Subject = _consumer.StreamId, SubjectName = _consumer.StreamId.Name ?? "" });

    /// <summary>Why the type does not accept a datum, in its own words where it has some.</summary>
    private string ReasonOf(Exception? failure, ReadOnlySpan<byte> payload) =>
        failure is not null ? $"the codec failed with {failure.GetType().Name}: {failure.Message}"
        : _consumer.Codec is PostcardDatumCodec<T> postcard
            ? $"{postcard.Explain(payload)} The producer and the consumer probably have incompatible versions of the type."
        : _consumer.Codec is JsonDatumCodec<T> json && json.Decode(payload, out _) is { } error ? error.Message
        : $"{_consumer.Codec.GetType().Name} could not decode it.";

    private void OnTooLarge(uint size)
    {
        var problem = $"it is {size} bytes, but this consumer accepts at most {_consumer.MaxDatumBytes}. Raise MaxDatumBytes.";
        _context.Metrics.Undecodable(_consumer.Labels);
        if (_undecodableLog.TryPass(nameof(OnTooLarge), out var suppressed))
            StreamsLog.TooLargeSkipped(_context.Logger, _consumer.Name, ProducerId, problem, suppressed);
        _consumer.TellLoss(ProducerId, DatumLossCause.TooLarge, problem);
        if (_consumer.Options.Reading is { } reading)
            Mark(reading.LossOf(ProducerId));
    }

    private void TellTooSlow()
    {
        const string problem = "The producer disconnected this consumer because it read too slowly. Messages sent before it "
            + "resubscribes are lost. Read faster, raise QueueSize or MaxReadAheadBytes, or make the producer wait "
            + "(LagPolicy.SlowProducer).";
        if (_undecodableLog.TryPass(nameof(TellTooSlow), out _))
            StreamsLog.DroppedAsTooSlow(_context.Logger, _consumer.Name, ProducerId);
        _consumer.TellLoss(ProducerId, DatumLossCause.TooSlow, problem);
    }
}
