using Mosaik.Quic;
using Mosaik.Simulation.Deployments;

namespace Mosaik.Simulation.Convergence;

// Full, partial and one-way partitions, and what must work during and after them.
internal sealed partial class ConvergenceWorld
{
    private const string Bypassed = "a cut link disables no replica", Heals = "everything works soon after a partition";
    private const int LinkIsCutEvent = 4241;
    private const double BypassSeconds = 15, HoldSeconds = 61, HealingSeconds = 5;

    // A bond that hears nothing closes within this time. Until then, a replica may not have noticed the fault.
    private static readonly TimeSpan DetectionTime = TimeSpan.FromSeconds(7);

    private TimeSpan? _partitionEndsAt;
    private bool _isTimingPartition;
    private int _lastTick;

    public override void OnEvent(string node, int id)
    {
        if (id == LinkIsCutEvent && !(Now - _partitionEndsAt < TimeSpan.FromSeconds(HealingSeconds)))
            Fail("only a cut link is reported as one", $"{node} has logged a cut link. {Describe()}");
    }

    private async Task PartitionAsync(RandomSource random)
    {
        await WaitUntilWholeAsync();
        var (running, leader) = (Running, Leader ?? Running[0]);

        // After an earlier partition, the leader may have to wait for a minute before it moves again.
        var limit = BypassSeconds + (_partitionEndsAt is null ? 0 : HoldSeconds);
        (_partitionEndsAt, _isTimingPartition) = (TimeSpan.MaxValue, true);
        switch (random.NextBelow(4))
        {
            case 0:
                var side = random.Shuffled(running)[..(1 + random.NextBelow(running.Length - 1))];
                Block(side, [.. running.Except(side)], isOneWay: false);
                break;
            case 1:
                var victim = PickVictim(random);
                var others = Array.FindAll(running, instance => instance != victim);
                BlockInAnyDirection([victim], others);
                await ExpectServingAsync(others, "the majority survives a partition");
                break;
            default:
                var end = random.OneIn(4) ? random.Pick(running) : leader;
                var candidates = random.OneIn(2) ? Voters : running;
                BlockInAnyDirection([end], [random.Pick(Array.FindAll(candidates, instance => instance != end))]);
                await ExpectServingAsync(running, Bypassed);
                break;
        }

        _isTimingPartition = false;
        await DelayAsync(random.Milliseconds(0, random.Pick(5000, 5000, 40_000, 100_000)));
        Record(0, "sees the network heal");
        Transports.Links.Heal();
        _partitionEndsAt = Now;
        await Task.WhenAll(
            UntilAsync(() => Array.TrueForAll(running, static instance => instance.IsServing), HealingSeconds, Heals, "all instances are ready", PollInterval),
            ExpectStreamsAsync(HealingSeconds, Heals), SendKeepAlivesAsync());

        async Task SendKeepAlivesAsync()
        {
            await DelayAsync(TimeSpan.FromSeconds(1));
            Array.ForEach(running, static instance => instance.SendKeepAlives());
        }

        void BlockInAnyDirection(Instance[] first, Instance[] second)
        {
            var isReversed = random.OneIn(2);
            Block(isReversed ? second : first, isReversed ? first : second, isOneWay: random.OneIn(2));
        }

        async Task ExpectServingAsync(Instance[] instances, string invariant)
        {
            await DelayAsync(DetectionTime);
            await UntilAsync(
                () => Array.TrueForAll(instances, static instance => instance.IsServing), limit - DetectionTime.TotalSeconds, invariant,
                $"{Join(instances)} are ready, counted from {DetectionTime.TotalSeconds} s into the fault", PollInterval);
        }
    }

    private void Block(Instance[] senders, Instance[] receivers, bool isOneWay)
    {
        Faults.Count(isOneWay ? FaultKind.OneWay : FaultKind.Partition);
        foreach (var (sender, receiver) in senders.SelectMany(_ => receivers, static (sender, receiver) => (sender, receiver)))
        {
            Record(sender.Number, isOneWay ? "cannot send to" : "is cut off from", receiver.Number);
            Transports.Links.Block(sender.Address, receiver.Address);
            if (!isOneWay)
                Transports.Links.Block(receiver.Address, sender.Address);
        }
    }

    /// <summary>Sends ticks until every instance has received a new tick from every other producer.</summary>
    private Task ExpectStreamsAsync(double seconds, string invariant)
    {
        var (running, firstTick) = (Running, _lastTick + 1);
        var producers = Array.FindAll(running, static instance => instance.Ticks is not null);
        return UntilAsync(HaveAllReceived, seconds, invariant, "every consumer receives from every producer", PollInterval);

        bool HaveAllReceived()
        {
            _lastTick++;
            foreach (var producer in producers)
                producer.Ticks?.TrySend(new(producer.Number, _lastTick));
            return Array.TrueForAll(running, consumer => producers.All(producer => producer == consumer || consumer.GetLastTick(producer) >= firstTick));
        }
    }
}
