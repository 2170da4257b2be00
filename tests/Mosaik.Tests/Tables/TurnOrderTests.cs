using Mosaik.Tables.Protocol;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Tests.Tables;

/// <summary>The decisions about a database's turns, event by event.</summary>
public sealed class TurnOrderTests
{
    private const ulong Own = 1;

    private static readonly TimeSpan RoundTrip = TimeSpan.FromMilliseconds(2);

    private readonly TurnOrder _order = new(Own);
    private readonly TurnActivation _activation = new();
    private ulong _revision;
    private TimeSpan _now;

    [Theory, InlineData(3, 5, true), InlineData(3, 8, false), InlineData(20, 2, false), InlineData(20, 0, true)]
    public void Turns_start_only_if_racing_commits_less(int sessions, int appliedOfTen, bool isActive)
    {
        ApplyBatches(TurnActivation.WindowBatches - 1, appliedOfTen, sessions: sessions);
        Assert.False(_activation.IsActive);
        ApplyBatches(1, appliedOfTen);
        Assert.Equal(isActive, _activation.IsActive);
        ApplyBatches(TurnActivation.ActiveBatches, appliedOfTen: 10);
        Assert.False(_activation.IsActive);
    }

    [Theory, InlineData(5, 2, true), InlineData(5, 4, false), InlineData(2, 20, true)]
    public void Turns_end_after_their_trial_if_moderate_contention_was_faster(int appliedOfTen, int millisecondsPerTurn, bool staysActive)
    {
        ApplyBatches(TurnActivation.WindowBatches, appliedOfTen);
        ApplyBatches(TurnActivation.TrialEnd, appliedOfTen: 10, milliseconds: millisecondsPerTurn);
        Assert.Equal(staysActive, _activation.IsActive);
        ApplyBatches(10 * TurnActivation.WindowBatches, appliedOfTen);
        Assert.Equal(staysActive, _activation.IsActive);
        for (var i = 0; i < TurnActivation.WindowBatches; i++)
            _activation.OnBatch(Own, new(Applied: 10, Rejected: 40, TurnMarker.None), _revision, _now);
        Assert.True(_activation.IsActive);
    }

    [Fact]
    public void Nodes_get_the_turn_in_the_order_of_their_markers()
    {
        foreach (var session in (ulong[])[2, 3, Own, 2])
            _order.OnMarker(session, TurnMarker.Requeue, TimeSpan.Zero);
        Assert.Equal((true, true, false), (_order.HasPlace, _order.MustWait, _order.IsAwaited));
        _order.OnMarker(3, TurnMarker.Leave, TimeSpan.Zero);
        Assert.Equal((true, false, true), (_order.HasPlace, _order.MustWait, _order.IsAwaited));
        _order.OnMarker(Own, TurnMarker.Leave, TimeSpan.Zero);
        Assert.Equal((false, true, false), (_order.HasPlace, _order.MustWait, _order.IsAwaited));
    }

    [Fact]
    public void Any_number_of_failed_nodes_delay_a_node_only_once()
    {
        for (var session = 2UL; session < 1000; session++)
            _order.OnMarker(session, TurnMarker.Requeue, TimeSpan.Zero);
        var limit = _order.ExpireTurn(TimeSpan.Zero, RoundTrip);
        Assert.Equal((true, TimeSpan.FromMilliseconds(100)), (_order.MustWait, limit));
        _order.ExpireTurn(limit, RoundTrip);
        Assert.False(_order.MustWait);
        Assert.Equal(4 * limit, _order.GetTurnLimit(RoundTrip)); // the node may only have been slow
    }

    [Fact]
    public void A_cold_call_ends_the_prediction()
    {
        var rows = new HotRows();
        for (var turn = 0; turn < 2 * HotRows.TurnsUntilPrediction; turn++)
        {
            Assert.Equal(turn >= HotRows.TurnsUntilPrediction, rows.PredictsHotRead);
            rows.OnOwnTurn();
        }

        rows.OnColdCall();
        Assert.False(rows.PredictsHotRead);
    }

    // Without cold calls, the prediction starts with the third turn, so the first two turns count eight times.
    [Theory, InlineData(true, 64), InlineData(false, 498)]
    public void A_row_cools_down_sooner_if_the_node_has_cold_calls(bool hasColdCalls, int expectedTurns)
    {
        var (rows, proposal, turns) = (new HotRows(), new Proposal([ReadCondition.FromKey([7], revision: 1)], []), 0);
        for (rows.Add([7]); turns < 1000 && rows.AreReadBy(proposal); turns++)
        {
            if (hasColdCalls)
                rows.OnColdCall();
            rows.OnOwnTurn();
        }

        Assert.Equal(expectedTurns, turns);
    }

    [Fact]
    public void A_rejection_names_the_first_outdated_range_behind_the_failed_key()
    {
        List<(int Key, int Range)> rejections = [];
        var table = new CatalogTable("rows", "u8", "json", "Row", []);
        var core = new TableCore(TableLimits.Default, isDatabase: true) { OnRejected = (_, _, read, range) => rejections.Add((read.From[^1], range[^1])) };
        core.Apply(new TableCommand.Declare(core.Catalog.Version, [table], [], []).Encode(), term: 1, time: 1);

        // The table is empty, so only the range without rows is still valid.
        ReadCondition[] reads =
        [
            ReadCondition.FromKey([1], revision: 1), ReadCondition.FromKey([2], revision: 1),
            new([3], [4], Count: 0, Revision: 1), new([4], [5], Count: 1, Revision: 1), new([5], [6], Count: 1, Revision: 1),
        ];
        core.Apply(new TableCommand.Batch(new(Own, 1, After: 0), [WireKey.Prefix(table.Id, new Proposal(reads, []))]).Encode(), term: 1, time: 1);
        Assert.Equal([(1, 4)], rejections);
    }

    [Fact]
    public void A_marker_has_a_fixed_encoding_and_changes_nothing()
    {
        List<RetryTally> tallies = [];
        var core = new TableCore(TableLimits.Default, isDatabase: true) { OnRetriesApplied = (_, tally, _) => tallies.Add(tally) };
        foreach (var marker in (TurnMarker[])[TurnMarker.Requeue, TurnMarker.Leave])
        {
            var command = new TableCommand.Batch(new(Own, (ulong)marker, After: 0), [RetryTally.Encode(marker)]).Encode();
            Assert.Equal([0, 1, (byte)marker, 0, 1, 1, 1, 0xff, 0, 0, (byte)marker, 0, 0], command);
            core.Apply(command, term: 1, time: 1);
        }

        Assert.Equal([new(0, 0, TurnMarker.Requeue), new(0, 0, TurnMarker.Leave)], tallies);
        Assert.Equal(0UL, core.Revision);
    }

    private void ApplyBatches(int count, int appliedOfTen, int milliseconds = 1, int sessions = 1)
    {
        for (var i = 0; i < count; i++)
        {
            (_revision, _now) = (_revision + (ulong)appliedOfTen, _now + TimeSpan.FromMilliseconds(milliseconds));
            _activation.OnBatch((ulong)(i % sessions), new(appliedOfTen, 10 - appliedOfTen, TurnMarker.None), _revision, _now);
        }
    }
}
