using Mosaik.Collections.Protocol;
using Mosaik.Collections.Protocol.Merging;
using Mosaik.Groups;
using Mosaik.Simulation.Collections.Splits;
using Mosaik.Waiting;

namespace Mosaik.Tests.Collections.Protocol;

/// <summary>Races between a merge, other merges and the application, scripted command by command.</summary>
public sealed class KeyedMergeTests
{
    private static readonly byte[] Add = [(byte)SetCore.Command.Add, 1, 5];
    private static readonly byte[] Remove = [(byte)SetCore.Command.Remove, 1, 1, 5];
    private static readonly byte[] Clear = RegisterCommands<string>.EncodeClear(default);

    private readonly MergeFixture _set = new(static () => CollectionVectors.CoreOf("Set<ulong>"));
    private readonly MergeFixture _cell = new(static () => CollectionVectors.CoreOf("Cell<string>"));

    [Fact]
    public void The_pending_value_of_a_once_is_committed_before_a_second_write()
    {
        var once = new MergeFixture(static () => CollectionVectors.CoreOf("Once<string>"));
        var first = OnceCommands<string>.EncodeWrite("first");
        once.Start([first]);
        once.Write(OnceCommands<string>.EncodeWrite("second"));
        Assert.False(once.State.LastCommandSucceeded);
        once.Finish();
        Assert.Equal(first[1..], once.State.FreezeItems()[0].Bytes.ToArray());
        Assert.Empty(once.Merge.Report.Conflicts);
    }

    [Theory]
    [InlineData(false), InlineData(true)]
    public void A_delayed_merge_command_that_undoes_a_later_write_is_repaired(bool isAddedAgain)
    {
        _set.Start([Add]);
        _set.Commit(_set.Merge.GetNextCommands(default, 0));
        var delayed = _set.Merge.GetNextCommands(default, 0);
        _set.Write(Remove);
        _set.Commit(delayed);
        _set.Merge.OnProposalCompleted(isCommitted: true);
        Assert.Equal((1, 0), (_set.State.Count, ((KeyedMerge)_set.Merge).GetPreview(0).Items.Count));

        // This write was sent before the delayed command was applied, so it has no prerequisites and finds the element in the state.
        _set.Commit(isAddedAgain ? [Add] : []);
        Assert.Equal(isAddedAgain ? 1 : 0, _set.Finish());
    }

    [Theory]
    [InlineData(false), InlineData(true)]
    public void A_member_without_the_merge_base_accepts_what_another_member_merges(bool hasIds)
    {
        _cell.Commit(Put("before"));
        _cell.Start([Put("base"), Clear, Put("later"), Clear], fork: 1, compacted: 1, hasIds);
        Assert.Single(_cell.Merge.Report.Conflicts);
        Assert.False(_cell.Merge.Report.IsComplete);
        _cell.Commit(hasIds ? _cell.Merged(new(MergeFixture.LocalTerm, 3), Clear) : [MergeMarker.AppendMergeTag(Clear)]);
        Assert.Equal(0, _cell.Finish());
    }

    [Theory]
    [InlineData(false, 1), InlineData(true, 0)]
    public void An_element_that_was_added_and_removed_locally_is_removed_only_if_a_merge_has_added_it(bool isOfMerge, int count)
    {
        _set.Commit(_set.Marker(MergeMarkerKind.Claim), isOfMerge ? MergeMarker.AppendMergeTag(Add) : Add);
        _set.Start([Add, Remove]);
        Assert.Equal(count, _set.Finish());
    }

    [Fact]
    public void A_checkpoint_is_not_sent_if_its_undo_commands_are_too_large()
    {
        _cell.Commit(Put(new string('x', LogSuffix.MaxBytes / 2)));
        var checkpoint = _cell.State.FreezeItems();
        Assert.NotNull(new LogSuffix(1, []).WithUndo(_cell.State, default, checkpoint));
        Assert.Null(new LogSuffix(1, [new LogEntry(Term.One, _cell.Commands.First())]).WithUndo(_cell.State, default, checkpoint));
    }

    [Fact]
    public void A_fork_point_after_the_end_of_the_log_violates_an_invariant() =>
        Assert.Throws<InvariantException>(() => new MergeScope(CausalHistory.FromFirstEntry(LogCursor.Zero), null, null, null, LogIndex.One, null));

    private static byte[] Put(string value) => RegisterCommands<string>.EncodeWrite(value);
}
