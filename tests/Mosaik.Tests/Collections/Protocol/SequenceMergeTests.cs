using Mosaik.Collections.Protocol;
using Mosaik.Collections.Protocol.Merging;
using Mosaik.Simulation.Collections.Splits;

namespace Mosaik.Tests.Collections.Protocol;

/// <summary>Appends are not idempotent, so a merge must propose each element once, however the proposer changes.</summary>
public sealed class SequenceMergeTests
{
    private const ulong ThirdSide = 5;

    private static readonly byte[] Append = VecCommands<string>.EncodePushBack("a");
    private static readonly byte[] MergedAppend = MergeMarker.AppendMergeTag(VecCommands<string>.EncodePushBackMany(["a"]));

    private readonly MergeFixture _vec = new(static () => CollectionVectors.CoreOf("Vec<string>"));

    [Theory]
    [InlineData(false), InlineData(true)]
    public void A_member_that_arrives_during_another_merge_claims_only_after_that_merge_is_done(bool isDone)
    {
        _vec.Commit(_vec.Marker(MergeMarkerKind.Claim, ThirdSide));
        _vec.Commit(isDone ? [_vec.Marker(MergeMarkerKind.Done, ThirdSide)] : []);
        _vec.Start([Append]);
        Assert.Equal(isDone ? 1 : 0, _vec.Merge.GetNextCommands(default, 0).Count);
    }

    [Theory]
    [InlineData(false), InlineData(true)]
    public void A_takeover_does_not_repeat_the_batch_that_the_previous_proposer_has_in_flight(bool isInFlight)
    {
        _vec.Start([Append]);
        _vec.Commit(_vec.Marker(MergeMarkerKind.Claim));
        Assert.Empty(_vec.Merge.GetNextCommands(default, 0));
        _vec.Commit(_vec.Merge.GetNextCommands(TimeSpan.FromMinutes(1), 0));
        var first = _vec.Merge.GetNextCommands(TimeSpan.FromMinutes(1), 0);
        _vec.Commit(isInFlight ? [MergedAppend, .. first] : first);
        Assert.Equal(1, _vec.Finish());
    }

    [Fact]
    public void A_batch_that_is_committed_after_a_takeover_by_a_third_side_is_not_repeated()
    {
        _vec.Start([Append]);
        _vec.Commit(_vec.Merge.GetNextCommands(default, 0));
        _vec.Commit([_vec.Marker(MergeMarkerKind.Takeover, ThirdSide), .. _vec.Merge.GetNextCommands(default, 0)]);
        Assert.Equal(1, _vec.Finish());
    }
}
