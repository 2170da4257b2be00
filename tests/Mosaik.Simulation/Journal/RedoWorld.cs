using Mosaik.Simulation.Disks;

namespace Mosaik.Simulation.Journal;

/// <summary>
/// Several groups share fsyncs through the redo log. A run repeats one random script, and stops the process at each of its disk operations in
/// turn. Later processes, of this release or of a release without a redo log, must find every acknowledged entry and vote.
/// </summary>
internal static class RedoWorld
{
    private const int Steps = 90;

    public static void Run(EventLoop loop)
    {
        var (isComplete, fencedCrashes) = (false, 0);
        for (var operations = 1; !isComplete; operations++)
        {
            var faults = loop.Random.Stream($"faults/{operations}");
            var disk = new FakeDisk(faults);
            var node = new RedoNode(disk, new Testing.SimulationRandom(loop.Random.Seed));
            node.Start(isEarlierRelease: false);
            disk.OperationsLeft = operations;
            node.Work(Steps);
            node.Close();
            isComplete = disk.OperationsLeft > 0;
            if (isComplete && node.IsFenced)
                throw new InvariantViolationException("a stopped node can be rolled back", "the directory is still fenced");
            fencedCrashes += node.IsFenced ? 1 : 0;
            loop.Record(0, node.IsFenced ? "stopped while fenced" : "stopped", (ulong)operations);

            // The second process may stop during its recovery.
            Restart(losesPower: faults.NextBelow(3) > 0, 1 + faults.NextBelow(60));
            node.Work(Steps);
            Restart(losesPower: true, int.MaxValue);

            void Restart(bool losesPower, int operationsLeft)
            {
                loop.Faults.Count(losesPower ? FaultKind.PowerCut : FaultKind.Crash);
                if (losesPower)
                    disk.LosePower();
                (disk.OperationsLeft, disk.Capacity, disk.FailsNextFlush) = (operationsLeft, long.MaxValue, false);
                node.Start(isEarlierRelease: !node.IsFenced && faults.NextBelow(2) == 0);
            }
        }

        if (fencedCrashes == 0)
            throw new InvariantViolationException("busy groups share fsyncs", "the directory was never fenced");
    }
}
