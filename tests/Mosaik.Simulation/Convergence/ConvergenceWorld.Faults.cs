using Mosaik.Quic;
using Mosaik.Simulation.Deployments;
using Mosaik.Testing;

namespace Mosaik.Simulation.Convergence;

// The faults. Outages, operations and partitions follow one another, while slowness and false reports of closed ports overlap with them.
internal sealed partial class ConvergenceWorld
{
    private static readonly LinkConditions SlowLink = new() { MinLatency = TimeSpan.FromMilliseconds(65), MaxLatency = TimeSpan.FromMilliseconds(75) };

    private Instance? _slow;
    private TimeSpan _lastFaultAt = TimeSpan.FromDays(1);

    private async Task InjectFaultsAsync()
    {
        var disturbances = Spawn("the disturbances", DisturbAsync);
        Func<Task>[] faults = [KillAsync, KillAsync, FailZoneAsync, UpdateAsync, ScaleAsync];
        var partitions = RandomOf("partitions");
        for (var remaining = 1 + _random.NextBelow(4); remaining > 0 && Violation is null; remaining--)
        {
            await WaitUntilWholeAsync();
            await DelayAsync(_random.Milliseconds(0, _random.Pick(1000, 30_000)));

            // A step of the placement may have started meanwhile. Without disks, a kill during that step can cost the quorum for good.
            if (!HasDisks)
                await WaitUntilWholeAsync();
            await _random.Pick(faults)();
            if (partitions.OneIn(2))
                await PartitionAsync(partitions);
        }

        if (IsSparse && HasDisks && Violation is null)
            await FailAllVotersAsync();
        IsQuiet = true;
        await disturbances;
        _lastFaultAt = Now;
    }

    private Task WaitUntilWholeAsync() => UntilAsync(IsWhole, ConvergenceTime.TotalSeconds, Placed, "the roster is complete, and all instances are ready", PollInterval);

    /// <summary>Prefers the leader and the voters, because their failures require the most reorganization.</summary>
    private Instance PickVictim(RandomSource random) => random.NextBelow(3) switch
    {
        0 when Leader is { } leader => leader,
        1 when Voters is { Length: > 0 } voters => random.Pick(voters),
        _ => random.Pick(Running),
    };

    private async Task KillAsync()
    {
        Faults.Count(FaultKind.Crash);
        var victim = PickVictim(_random);
        await victim.CrashAsync(isHostRunning: _random.OneIn(2));
        if (Running.Length > Replicas && _random.OneIn(3))
            return;
        await DelayAsync(_random.Milliseconds(0, _random.Pick(2000, 50_000)));
        await victim.StartAsync();
    }

    /// <summary>The zone may hold a quorum, whose state returns only from disks.</summary>
    private async Task FailZoneAsync()
    {
        if (!HasDisks)
        {
            await KillAsync();
            return;
        }

        Faults.Count(FaultKind.Crash);
        var zone = PickVictim(_random).Zone;
        var victims = Array.FindAll(Running, instance => instance.Zone == zone);
        await Task.WhenAll(victims.Select(static victim => victim.CrashAsync(isHostRunning: false)));
        await DelayAsync(_random.Milliseconds(1000, 50_000));
        await StartAsync(victims);
    }

    private async Task FailAllVotersAsync()
    {
        await WaitUntilWholeAsync();
        Faults.Count(FaultKind.Crash);
        var victims = Voters;
        await Task.WhenAll(victims.Select(victim => victim.CrashAsync(isHostRunning: _random.OneIn(2))));
        await UntilAsync(
            () => Array.TrueForAll(Running, instance => Running.All(other => other == instance || instance.Bonds.Contains(other.Node.Local.Id))),
            20, "a member without a leader finds all members", "the standbys are bonded with each other", PollInterval);
        await StartAsync(victims);
    }

    /// <summary>Restarts the instances from the highest number down, as a StatefulSet does.</summary>
    private async Task UpdateAsync()
    {
        Faults.Count(FaultKind.RollingUpdate);
        foreach (var instance in Running.Reverse())
        {
            await instance.StopAsync();
            await instance.StartAsync();
            await UntilAsync(() => instance.IsServing, 90, Serves, $"{instance.Name} is ready after its update", PollInterval);
        }
    }

    /// <summary>Stops the highest numbers or starts the next ones, which reuse their volumes. It also starts the instances that are down.</summary>
    private async Task ScaleAsync()
    {
        Faults.Count(FaultKind.Scaling);
        _count = MinInstances + _random.NextBelow(_random.Pick(3, MaxInstances - MinInstances + 1));
        await StartAsync(Array.FindAll(_instances[.._count], static instance => !instance.IsRunning));
        await UntilAsync(() => Array.TrueForAll(Running, static instance => instance.IsServing), 90, Serves, "the new instances are ready", PollInterval);
        await Task.WhenAll(Running.Where(instance => instance.Number >= _count).Select(static instance => instance.StopAsync()));
    }

    private async Task StartAsync(Instance[] instances)
    {
        foreach (var instance in _random.Shuffled(instances))
        {
            await instance.StartAsync();
            await DelayAsync(_random.Milliseconds(0, 200));
        }
    }

    /// <summary>The last slow link or disk stays in half of the runs.</summary>
    private async Task DisturbAsync()
    {
        var random = RandomOf("disturbances");
        while (!IsQuiet && Violation is null)
        {
            await DelayAsync(random.Milliseconds(0, 10_000));
            if (Running.Length == 0)
                continue;
            var victim = PickVictim(random);
            if (random.OneIn(2))
            {
                if (_isTimingPartition)
                    continue; // an election could give the leadership to an end of the cut link, which would start its time again
                Faults.Count(FaultKind.Misconduct);
                foreach (var instance in Running.Where(instance => instance != victim && !random.OneIn(3)))
                    instance.ReportClosedPort(victim);
                continue;
            }

            Faults.Count(FaultKind.LatencyTail);
            SetSlow(victim, isDisk: HasDisks && random.OneIn(2));
            await DelayAsync(random.Milliseconds(1000, 45_000));
            if (!IsQuiet || random.OneIn(2))
                SetSlow(null, isDisk: false);
        }
    }

    private void SetSlow(Instance? slow, bool isDisk)
    {
        Record(slow?.Number ?? 0, slow is null ? "sees no slow instance" : isDisk ? "gets a slow disk" : "gets a slow link");
        _slow = slow;
        foreach (var from in _instances)
        {
            from.HasSlowDisk = isDisk && from == slow;
            foreach (var to in _instances)
                Transports.Links.Set(from.Address, to.Address, !isDisk && from != to && (from == slow || to == slow) ? SlowLink : null);
        }
    }
}
