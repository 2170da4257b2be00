using Mosaik.Collections.Protocol;
using Mosaik.Collections.Protocol.Merging;
using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Tests.Collections.Protocol;

/// <summary>A merge command by command, while users write.</summary>
public sealed class EntryMergeTests
{
    private static readonly PeerId Member = SecretKey.FromText("member").PeerId;

    private CollectionCore _state = null!; // set by Begin
    private EntryMerge _merge = null!;
    private ulong _index;

    [Fact]
    public void A_value_that_readers_see_is_written_before_another_one_that_is_to_be_written_once()
    {
        var (first, second) = (OnceCommands<string>.Put("first"), OnceCommands<string>.Put("second"));
        Begin("Once<string>", first);
        Commit([.. _merge.Prerequisites(second, _state.Freeze(_index)), second]);
        Assert.False(_state.IsDone);
        Assert.Equal(first[1..], _state.FreezeItems()[0].Bytes.ToArray());
        Finish();
        Assert.Empty(_merge.Report.Contested);
    }

    [Theory]
    [InlineData(false), InlineData(true)]
    public void A_command_of_the_merge_that_lands_behind_a_newer_write_is_made_up_for(bool isAddedAgain)
    {
        byte[] add = [(byte)SetCore.Command.Add, 1, 5], remove = [(byte)SetCore.Command.Remove, 1, 1, 5];
        Begin("Set<ulong>", add);
        Commit(_merge.Next(default, 0));
        var late = _merge.Next(default, 0);
        Commit([.. _merge.Prerequisites(remove, _state.Freeze(_index)), remove]);
        Commit(late);
        _merge.OnCallEnded(isExecuted: true);
        Assert.Equal((1, 0), (_state.FreezeItems().Count, _merge.Preview(_index).Items.Count));

        // Sent before its node has seen that, it finds the element there.
        Commit(isAddedAgain ? [add] : []);
        Finish();
        Assert.Equal(isAddedAgain ? 1 : 0, _state.FreezeItems().Count);
    }

    [Fact]
    public void A_removal_that_another_member_merges_stays_though_this_one_took_the_key_for_contested()
    {
        // Its base is too late: it has the first write of its part, and the others still have the value of before.
        const string Type = "Cell<string>";
        var clear = RegisterCommands<string>.Empty(default);
        byte[][] commands = [RegisterCommands<string>.Put("base"), clear, RegisterCommands<string>.Put("later"), clear];
        _state = CollectionVectors.CoreOf(Type);
        _state.Apply(RegisterCommands<string>.Put("before"));
        _merge = new EntryMerge(CollectionVectors.CoreOf(Type), Member, new MergeScope(new(), new(), IsClaimed: false, IsCrossed: false));
        var replay = new Replay(CollectionVectors.CoreOf(Type), 1, 1, _state.FreezeItems(), new KeyVersions(new()));
        _ = replay.Run([new Stretch(CollectionState.Empty, [.. commands.Select(static c => new LogEntry(new Term(7), c))])], null)
            .Concat(_merge.Compare(replay, CollectionState.Empty, _state.FreezeItems(), null)).Sum();
        Assert.Single(_merge.Report.Contested);

        Commit([MergeMarker.Sign(clear)]);
        Finish();
        Assert.Equal(0, _state.FreezeItems().Count);
    }

    /// <summary>The history that ends has one command; the other one nothing.</summary>
    private void Begin(string type, byte[] command)
    {
        var (own, lost) = (CollectionVectors.CoreOf(type), new VersionVector());
        own.Apply(command);
        lost.Raise(7, 1);
        _state = CollectionVectors.CoreOf(type);
        _merge = new EntryMerge(CollectionVectors.CoreOf(type), Member, new MergeScope(lost, lost, IsClaimed: false, IsCrossed: false) { HasNames = true });
        var replay = new Replay(CollectionVectors.CoreOf(type), 0, 0, default, new KeyVersions(lost));
        _ = replay.Run([new Stretch(CollectionState.Empty, [new LogEntry(new Term(7), command)])], null)
            .Concat(_merge.Compare(replay, own.Freeze(1), default, null)).Sum();
    }

    private void Commit(List<byte[]> commands)
    {
        foreach (var command in commands)
        {
            var entry = new LogCursor(new Term(9), new LogIndex(++_index));
            if (_state.Apply(command) is not { } request)
                _merge.OnCommand(command, entry, _state.FreezeItems());
            else if (MergeMarker.Of(request, command) is { } marker)
                _merge.OnMarker(marker, marker.Entries);
        }
    }

    private void Finish()
    {
        for (var calls = 0; !_merge.IsOver; calls++)
        {
            Assert.InRange(calls, 0, 5);
            Commit(_merge.Next(default, 0));
            _merge.OnCallEnded(isExecuted: true);
        }
    }
}
