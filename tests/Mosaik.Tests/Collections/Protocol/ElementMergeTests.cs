using Mosaik.Collections.Protocol;
using Mosaik.Collections.Protocol.Merging;
using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Tests.Collections.Protocol;

/// <summary>Elements are pushed without a comparison: only one member may think that it is its turn.</summary>
public sealed class ElementMergeTests
{
    private static readonly PeerId Member = SecretKey.FromText("member").PeerId;
    private static readonly PeerId Other = SecretKey.FromText("other").PeerId;

    private readonly CollectionCore _state = NewCore();
    private readonly ElementMerge _merge = new(NewCore(), Member, new MergeScope(new(), new(), IsClaimed: false, IsCrossed: false));

    public ElementMergeTests()
    {
        var own = NewCore();
        own.Apply(VecCommands<string>.Back("a"));
        _ = _merge.Compare(new Replay(NewCore(), 0, 0, default, new KeyVersions(new())), own.Freeze(1), default, null).Sum();
    }

    [Theory]
    [InlineData(false), InlineData(true)]
    public void A_member_that_comes_in_the_turn_of_another_one_claims_when_that_one_is_done(bool isDone)
    {
        MergeMarkerKind[] kinds = isDone ? [MergeMarkerKind.Claim, MergeMarkerKind.Done] : [MergeMarkerKind.Claim];
        _ = _merge.FindWriter(new Past(0, [.. kinds.Select(k => new LogEntry(new Term(9), OfOther(k)))]), NewCore()).Sum();
        Assert.Equal(isDone ? 1 : 0, _merge.Next(default, 0).Count);
    }

    [Theory]
    [InlineData(false), InlineData(true)]
    public void After_a_takeover_nothing_is_pushed_that_the_last_writer_still_had_on_its_way(bool isOnItsWay)
    {
        Commit([OfOther(MergeMarkerKind.Claim)]);
        Assert.Empty(_merge.Next(default, 0));
        Commit(_merge.Next(TimeSpan.FromMinutes(1), 0));
        var first = _merge.Next(TimeSpan.FromMinutes(1), 0);
        Commit(isOnItsWay ? [MergeMarker.Sign(VecCommands<string>.AllBack(["a"])), .. first] : first);
        for (var calls = 0; !_merge.IsOver; calls++)
        {
            Assert.InRange(calls, 0, 2);
            Commit(_merge.Next(TimeSpan.FromMinutes(1), 0));
        }

        Assert.Equal(1, _state.FreezeItems().Count);
    }

    private static CollectionCore NewCore() => CollectionVectors.CoreOf("Vec<string>");

    private byte[] OfOther(MergeMarkerKind kind) => new MergeMarker(kind, Other, new()).Encode(_state);

    private void Commit(List<byte[]> commands)
    {
        foreach (var command in commands)
        {
            if (_state.Apply(command) is not { } request)
                _merge.OnCommand(command, default, _state.FreezeItems());
            else if (MergeMarker.Of(request, command) is { } marker)
                _merge.OnMarker(marker, marker.Entries);
        }
    }
}
