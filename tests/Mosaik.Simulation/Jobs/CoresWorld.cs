using Mosaik.Jobs.Protocol;
using Mosaik.Simulation.Deployments;

namespace Mosaik.Simulation.Jobs;

/// <summary>Checks the delivery guarantees of feature level 1, as enqueuers and handlers see them.</summary>
internal sealed class CoresWorld : LogWorld
{
    private static readonly TimeSpan FaultsEnd = TimeSpan.FromSeconds(10), Limit = TimeSpan.FromMinutes(5);

    private readonly int _promotionLimit;

    public CoresWorld(ulong seed, RunOptions options)
        : base(seed, options)
    {
        Ledger = new JobLedger(Random, () => Loop.Now, static (invariant, detail) => throw new InvariantViolationException(invariant, detail));
        _promotionLimit = Random.Pick(1, 1024);
    }

    public JobLedger Ledger { get; }

    public override QueueReplicaCore NewTable() => new(_promotionLimit);

    public override void Remove(SessionProcess process)
    {
        base.Remove(process);
        Ledger.OnCrashed((CoreProcess)process);
    }

    protected override void Script()
    {
        for (var i = 1 + Random.NextBelow(3); i > 0; i--)
            StartProcess();
        for (var i = 0; i < 10; i++)
            After(Random.Milliseconds(0, 10_000), () => Any(static process => ((CoreProcess)process).EnqueueSome()));
        for (var i = 1; i < 4; i++)
            After(TimeSpan.FromSeconds(3 * i), () => Processes.Cast<CoreProcess>().ToList().ForEach(process => process.Propose(Time / 1000 * 1000)));
        var isCalm = Random.OneIn(4);
        for (var i = Random.NextBelow(7); i > 0; i--)
            After(Random.Milliseconds(0, 10_000), () => Any(isCalm || Random.OneIn(5) ? Deploy : process => Break(process, 6000)));
        After(FaultsEnd, CheckEnd);
    }

    protected override SessionProcess CreateProcess(int index) => new CoreProcess(this, index);

    protected override void OnFault(FaultKind kind) => (Ledger.HadFaults, Ledger.HadClockJump) = (true, Ledger.HadClockJump || kind == FaultKind.WrongClock);

    private void CheckEnd()
    {
        if (Processes.Exists(static process => process.OpenCalls > 0) || JobReports.GetStatistics(Table, 0).Any(static group => group.Waiting + group.Delayed + group.Running > 0))
        {
            Ledger.Check(Loop.Now < Limit, "the queue drains", Table.Bytes);
            After(TimeSpan.FromMilliseconds(500), CheckEnd);
            return;
        }

        Ledger.CheckEnd([.. JobReports.GetDeadLetters(Table, null, int.MaxValue).Select(static row => (row.ConsumerGroup!, BitConverter.ToInt32(row.Payload), (row.LastError ?? "").Length > 0))]);
        Check(Table.FeatureLevel == 1, "an upgrade alone activates no level", Table.FeatureLevel);
        Finish();
    }
}
