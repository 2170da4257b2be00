
namespace Mosaik.Simulation.Streams;

/// <summary>
/// Records accepted and received messages and checks them against each other (ST-1 to ST-4 and ST-6 of <see cref="StreamsWorldKind"/>).
/// </summary>
/// <remarks>
/// Each handle numbers its accepted messages. A consumer must see increasing numbers, each with the attempt that was accepted. Gaps are
/// allowed only after a lost connection, or if the policy skips messages for lagging consumers. Timestamps identify the connection: a
/// message accepted after the latest connect can only have arrived on that connection, so all earlier messages accepted since that connect
/// must precede it.
/// </remarks>
internal sealed class StreamsLedger(StreamsWorld world)
{
    private readonly Dictionary<(int Producer, int Life, int Handle), List<Acceptance>> _accepted = [];
    private readonly Dictionary<(int Consumer, int Life, int Producer), Pair> _pairs = [];
    private readonly HashSet<(int Producer, int Life, int Handle, int Number, int Attempt)> _undelivered = [];

    /// <summary>Datums received in the run.</summary>
    public long Received { get; private set; }

    public void OnAccepted(in Datum datum)
    {
        var log = Log(datum.Producer, datum.Generation, datum.Handle);
        if (datum.Number != log.Count)
        {
            world.Fail(
                "ST-6", $"{datum} was accepted as number {log.Count} of its handle: senders were not served in order");
        }
        log.Add(new Acceptance(datum.Attempt, datum.Topic, world.Now));
    }

    /// <summary>How many datums a handle has accepted.</summary>
    public int AcceptedOf(int producer, int generation, int handle) => Log(producer, generation, handle).Count;

    /// <summary>Records a message that the producer reported as having no recipient.</summary>
    public void OnUndelivered(in Datum datum) =>
        _undelivered.Add((datum.Producer, datum.Generation, datum.Handle, datum.Number, datum.Attempt));

    public int UndeliveredOf(int producer, int generation, int handle) =>
        _undelivered.Count(datum => (datum.Producer, datum.Life, datum.Handle) == (producer, generation, handle));

    public void OnConsumerOpened(int consumer, int generation)
    {
        for (var producer = 0; producer < world.Plan.Producers; producer++)
            _pairs[(consumer, generation, producer)] = new Pair(world.Now);
    }

    /// <summary>A consumer has seen its channel to a producer connected.</summary>
    public void OnConnected(int consumer, int generation, int producer)
    {
        var pair = _pairs[(consumer, generation, producer)];
        pair.ConnectedAt = world.Now;
        pair.Connections++;
    }

    /// <summary>Records and checks a message that a consumer has read.</summary>
    public void OnReceived(int consumer, int generation, in Datum datum)
    {
        Received++;
        if ((uint)datum.Producer >= world.Plan.Producers || (uint)datum.Handle >= world.Plan.Handles)
        {
            world.Fail("ST-1", $"c{consumer} received {datum}, which nobody can have sent");
            return;
        }
        if (!world.IsEligible(consumer))
            world.Fail("ST-5", $"c{consumer} received {datum} although the producer does not accept it");
        var log = Log(datum.Producer, datum.Generation, datum.Handle);
        if (datum.Number >= log.Count || log[datum.Number].Attempt != datum.Attempt)
        {
            world.Fail("ST-6", $"c{consumer} received {datum}, which was not accepted");
            return;
        }
        if (!world.Wants(consumer, datum.Topic))
            world.Fail("CRITERIA", $"c{consumer} received {datum}, which its criteria leave out");
        if (_undelivered.Contains((datum.Producer, datum.Generation, datum.Handle, datum.Number, datum.Attempt)))
            world.Fail("ST-3", $"c{consumer} received {datum}, which was said to be for nobody");
        var pair = _pairs[(consumer, generation, datum.Producer)];
        if (log[datum.Number].At < pair.OpenedAt)
            world.Fail("ST-4", $"c{consumer} received {datum}, which was accepted before the consumer was there");
        if (datum.Generation < pair.Generation)
            world.Fail("ST-1", $"c{consumer} received {datum} after a datum of life {pair.Generation}");
        if (datum.Generation > pair.Generation)
        {
            pair.Generation = datum.Generation;
            Array.Fill(pair.Last, -1);
        }
        var last = pair.Last[datum.Handle];
        if (datum.Number <= last)
            world.Fail(datum.Number == last ? "ST-2" : "ST-1", $"c{consumer} received {datum} after number {last}");
        CheckGap(consumer, pair, log, datum, last);
        pair.Last[datum.Handle] = datum.Number;
        pair.Received++;
        pair.ReceivedAt = world.Now;
        world.Merged(datum.Producer, datum.Generation).OnReceived(consumer, generation, datum, world);
    }

    /// <summary>The last number that a consumer received from a handle in the given producer generation; −1 for none.</summary>
    public int LastOf(int consumer, int generation, int producer, int producerGeneration, int handle)
    {
        var pair = _pairs[(consumer, generation, producer)];
        return pair.Generation == producerGeneration ? pair.Last[handle] : -1;
    }

    /// <summary>The last number that a handle has accepted and a consumer wants; −1 for none.</summary>
    public int LastWantedOf(int consumer, int producer, int producerGeneration, int handle) =>
        Log(producer, producerGeneration, handle).FindLastIndex(accepted => world.Wants(consumer, accepted.Topic));

    /// <summary>The numbers of received messages, connections and missed messages for a consumer and a producer.</summary>
    public (long Received, int Connections, long Missing) CountsOf(int consumer, int generation, int producer)
    {
        var pair = _pairs[(consumer, generation, producer)];
        return (pair.Received, pair.Connections, pair.Missing);
    }

    private void CheckGap(int consumer, Pair pair, List<Acceptance> log, in Datum datum, int last)
    {
        if (pair.ConnectedAt is not { } connectedAt || log[datum.Number].At <= connectedAt)
            return;
        for (var missing = datum.Number - 1; missing > last && log[missing].At > connectedAt; missing--)
        {
            if (!world.Wants(consumer, log[missing].Topic))
                continue;
            pair.Missing++;
            if (world.MayMiss)
                continue;
            world.Fail("ST-3", $"c{consumer} received {datum} but not number {missing}, accepted at "
                + $"t={log[missing].At.TotalSeconds:f6}; it has been connected since t={connectedAt.TotalSeconds:f6}");
        }
    }

    private List<Acceptance> Log(int producer, int generation, int handle)
    {
        if (!_accepted.TryGetValue((producer, generation, handle), out var log))
            _accepted[(producer, generation, handle)] = log = [];
        return log;
    }

    private readonly record struct Acceptance(int Attempt, int Topic, TimeSpan At);

    private sealed class Pair(TimeSpan openedAt)
    {
        public TimeSpan OpenedAt { get; } = openedAt;

        public TimeSpan? ConnectedAt { get; set; }

        public TimeSpan ReceivedAt { get; set; }

        public int Connections { get; set; }

        public int Generation { get; set; } = -1;

        public long Received { get; set; }

        /// <summary>Datums that were accepted while the pair was connected and never came: skipped for lag.</summary>
        public long Missing { get; set; }

        public int[] Last { get; } = [-1, -1];
    }
}
