using Mosaik.Collections.Protocol;
using Mosaik.Collections.Protocol.Merging;

namespace Mosaik.Simulation.Collections.Splits;

/// <summary>
/// The world <c>collections/merge-races</c>: scripted logs for races that <c>collections/splits</c> rarely reaches. Their mutants are thus
/// detected however the timing of the protocols changes. The seed selects the script.
/// </summary>
internal sealed class MergeRacesWorldKind : IWorld
{
    private const ulong ThirdSide = 5;
    private const ulong LaterSide = 11;

    private static readonly byte[] Put = RegisterCommands<string>.EncodeWrite("job");
    private static readonly byte[] Clear = RegisterCommands<string>.EncodeClear(default);
    private static readonly byte[] MergedAppend = MergeMarker.AppendMergeTag(VecCommands<string>.EncodePushBackMany(["a"]));

    private static readonly (string Rule, Func<bool> Holds)[] Scripts =
    [
        ("a value that was merged and removed stays removed", static () => MergeRemovedValue(compacted: 0, hasIds: true) == 0),
        ("it also stays removed if the member lacks the merge base", static () => MergeRemovedValue(compacted: 1, hasIds: true) == 0),
        ("it also stays removed after a Rust leader", static () => MergeRemovedValue(compacted: 0, hasIds: false) == 0),
        ("an element that was merged and removed is not appended again", static () => MergeRemovedElement() == 0),
        ("a stale merge command is repaired even if its log is rolled back first", static () => MergeStaleCommand() == 0),
        ("a key that was changed back supersedes its first change in a later merge", static () => MergeUndoneChangeTwice() == 0),
        ("a merge that continues on both sides of a new partition appends once", static () => MergeOnBothSides() == 1),
        ("a pending change is dropped when another member announces that it was undone", static () => MergeUndoneChangeOfLaggingMember() == 0),
        ("a merge that cannot order two values is reported as incomplete", static () => !IsCompleteWithoutLog(isFirst: false)),
        ("a first merge is complete without the winning log", static () => IsCompleteWithoutLog(isFirst: true)),
        ("a member accepts how a finished merge has resolved a conflict", static () => MergeRepeatedRemoval(isRemoverFirst: true) == 0),
        ("a removal that found the key absent is not undone by another member", static () => MergeRepeatedRemoval(isRemoverFirst: false) == 0),
        ("a value of an interrupted merge that has lost a conflict does not return", static () => MergeLostConflictTwice() == 0),
        ("a write during a merge wins over a concurrent value", static () => MergeAfterRemoval(ThirdSide) == 0),
        ("it does not win over a value from a log that has forked since", static () => MergeAfterRemoval(LaterSide) == 1),
    ];

    public string Name => "collections/merge-races";

    public int Plan => 1;

    public string Summary => "scripted races between the merges of several members";

    public int SeedsAmongAll(int seeds) => Scripts.Length;

    public RunResult Run(ulong seed, RunOptions options)
    {
        var script = seed % (ulong)Scripts.Length;
        var (rule, holds) = Scripts[script];
        return new RunResult(seed, 1, TimeSpan.Zero, script, new FaultCounters(), holds() ? null : new Violation("merged", $"expected: {rule}", []));
    }

    private static MergeFixture Register() => new(static () => new RegisterCore(null));

    private static MergeFixture Vec() => new(static () => new VecCore());

    private static int MergeRemovedValue(int compacted, bool hasIds)
    {
        var register = Register();
        register.Commit([Clear, .. register.Merged(new(MergeFixture.LocalTerm, 3), Put), Clear]);
        register.Start([Clear, Put], fork: 1, compacted, hasIds);
        return register.Finish();
    }

    private static bool IsCompleteWithoutLog(bool isFirst)
    {
        var register = Register();
        register.Commit([.. isFirst ? [Put] : register.Merged(new(MergeFixture.LocalTerm, 1), Put), Clear]);
        register.Start([Put], hasRemoteLog: false);
        return register.Merge.Report.IsComplete;
    }

    /// <summary>Two members of one side fetch their snapshots before and after a remote removal. The first one then repeats that removal.</summary>
    private static int MergeRepeatedRemoval(bool isRemoverFirst)
    {
        var (remover, other) = (Register(), Register());
        remover.Commit(Put);
        remover.Start([Put]);
        remover.Commit(Clear);
        remover.Write(Clear);
        other.Commit(remover.Commands);
        other.Start([Put]);
        var (first, second) = isRemoverFirst ? (remover, other) : (other, remover);
        first.Finish();
        second.Commit(first.Commands.Skip(second.Commands.Count()));
        return second.Finish();
    }

    private static int MergeLostConflictTwice()
    {
        var (first, second) = (Register(), Register());
        var merged = first.Merged(new(ThirdSide, 1), Put);
        first.Commit(RegisterCommands<string>.EncodeWrite("winner"));
        first.Start(merged);
        first.Finish();
        second.Commit(merged);
        second.Start([.. first.Commands, Clear]);
        return second.Finish();
    }

    private static int MergeAfterRemoval(ulong term)
    {
        var register = Register();
        register.Start([Put]);
        register.Write(Clear);
        register.Commit(register.Merged(new(term, 9), Put));
        return register.Finish();
    }

    private static int MergeRemovedElement()
    {
        var vec = Vec();
        vec.Commit(vec.Marker(MergeMarkerKind.Claim), MergedAppend, vec.Marker(MergeMarkerKind.Done), [(byte)VecCore.Command.Clear]);
        vec.Start([VecCommands<string>.EncodePushBack("a")]);
        return vec.Finish();
    }

    private static int MergeStaleCommand()
    {
        var register = Register();
        var merged = register.Merged(new(ThirdSide, 1), Put);
        register.Commit(merged);
        register.Start([.. merged, Clear, .. merged]);
        return register.Finish();
    }

    private static int MergeUndoneChangeTwice()
    {
        var first = Register();
        first.Start([Put, Clear]);
        first.Finish();
        var second = Register();
        second.Commit(second.Merged(new(MergeFixture.LocalTerm, 1), Put));
        second.Start([.. first.Commands]);
        return second.Finish();
    }

    private static int MergeUndoneChangeOfLaggingMember()
    {
        var ahead = Register();
        ahead.Commit(Put, Clear);
        ahead.Start([Put, Clear]);
        ahead.Finish();
        var lagging = Register();
        lagging.Commit(Put, Clear);
        lagging.Start([Put]);
        lagging.Commit(ahead.Commands.Skip(2));
        return lagging.Finish();
    }

    private static int MergeOnBothSides()
    {
        var vec = Vec();
        vec.Commit(vec.Marker(MergeMarkerKind.Claim, ThirdSide), MergedAppend);
        vec.Start([MergedAppend], fork: 1);
        return vec.Finish();
    }
}
