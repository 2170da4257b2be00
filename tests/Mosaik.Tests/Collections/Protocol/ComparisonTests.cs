using Mosaik.Collections.Protocol;
using Mosaik.Collections.Protocol.Merging;
using Mosaik.Groups;

namespace Mosaik.Tests.Collections.Protocol;

/// <summary>What a merge decides in moments that are too short for a scenario.</summary>
public sealed class ComparisonTests
{
    private const string Kind = "Set<ulong>";

    private static readonly byte[] Add = [(byte)SetCore.Command.Add, 1, 100];
    private static readonly byte[] Remove = [(byte)SetCore.Command.Remove, 1, 1, 100];

    [Theory]
    [InlineData(false, 0), InlineData(true, 1)]
    public void While_another_member_merges_an_element_that_came_and_went_here_is_removed_only_if_a_merge_has_added_it(bool isOfMerge, int removals)
    {
        var (rules, others) = (CollectionVectors.CoreOf(Kind), CollectionVectors.CoreOf(Kind));
        _ = others.Apply(Add);
        var theirs = others.FreezeItems();
        var replay = new Replay(CollectionVectors.CoreOf(Kind), shared: 0, merged: 0, theirs, new KeyVersions(new()));
        var scope = new MergeScope(new(), new(), IsClaimed: true, IsCrossed: false) { HasNames = true };
        var comparison = new Comparison(rules, replay, scope, new MergeReport());

        var steps = replay.Run([new Stretch(CollectionState.Empty, [new LogEntry(new Term(5), Add), new LogEntry(new Term(5), Remove)])], null)
            .Concat(replay.Follow(new Past(0, [new LogEntry(new Term(7), isOfMerge ? MergeMarker.Sign(Add) : Add)]), null, new()))
            .Concat(comparison.Run(CollectionState.Empty.Items, theirs));
        Assert.True(new Installation(theirs, steps).TryFinish());
        Assert.Equal(removals, comparison.Writes.Count);
    }
}
