using Mosaik.Streams.Protocol;

namespace Mosaik.Tests.Streams;

/// <summary>Tests when access rules are reevaluated.</summary>
public sealed class ReevaluationCoreTests
{
    private readonly ReevaluationCore<string> _core = new();

    [Fact]
    public void Nothing_is_due_for_a_peer_that_was_never_evaluated()
    {
        _core.MarkDue("a");
        _core.OnRttChanged("a");
        _core.MarkAllDue();
        Assert.Null(_core.NextDueAt);
        Assert.False(_core.TryTakeDue(Seconds(1000), out _));
    }

    [Fact]
    public void A_marked_peer_is_due_immediately_and_only_once()
    {
        _core.OnEvaluated("a", Seconds(5), dependsOnRtt: false, ticketExpiresAt: null);
        Assert.Null(_core.NextDueAt);
        _core.MarkDue("a");
        _core.MarkDue("a");
        Assert.Equal(["a"], Due(5));
        Assert.Empty(Due(5));
        _core.MarkDue("a");
        _core.OnEvaluated("a", Seconds(6), false, null); // an evaluation for another reason clears the mark
        Assert.Empty(Due(6));
        _core.MarkDue("a");
        Assert.Equal(["a"], Due(6));
    }

    [Fact]
    public void An_rtt_change_is_due_once_per_second_if_the_rule_uses_rtt()
    {
        _core.OnEvaluated("a", Seconds(5), dependsOnRtt: true, ticketExpiresAt: null);
        _core.OnEvaluated("b", Seconds(5), dependsOnRtt: false, ticketExpiresAt: null);
        _core.OnRttChanged("a");
        _core.OnRttChanged("a");
        _core.OnRttChanged("b");
        Assert.Equal(Seconds(6), _core.NextDueAt);
        Assert.Empty(Due(5.9));
        Assert.Equal(["a"], Due(6));
        Assert.Null(_core.NextDueAt);
        _core.OnEvaluated("a", Seconds(100), true, null);
        _core.OnRttChanged("a");
        Assert.Equal(Seconds(101), _core.NextDueAt);
    }

    [Fact]
    public void A_ticket_is_due_at_expiration_unless_it_is_replaced()
    {
        _core.OnEvaluated("a", Seconds(0), false, Seconds(60));
        _core.OnEvaluated("b", Seconds(0), true, Seconds(30));
        _core.OnRttChanged("b"); // comes first
        Assert.Equal(Seconds(1), _core.NextDueAt);
        Assert.Equal(["b"], Due(1));
        _core.OnEvaluated("b", Seconds(1), true, Seconds(30));
        _core.OnEvaluated("a", Seconds(2), false, Seconds(90));
        Assert.Equal(["b"], Due(60));
        Assert.Equal(["a"], Due(90));
        _core.OnEvaluated("a", Seconds(90), false, Seconds(95));
        _core.Remove("a");
        Assert.Null(_core.NextDueAt);
        Assert.Empty(Due(100));
    }

    [Fact]
    public void All_can_be_marked()
    {
        foreach (var key in (string[])["a", "b", "c"])
            _core.OnEvaluated(key, Seconds(0), false, null);
        _core.MarkAllDue();
        _core.Remove("b");
        Assert.Equal(["a", "c"], Due(0).Order());
    }

    private static TimeSpan Seconds(double seconds) => TimeSpan.FromSeconds(seconds);

    private List<string> Due(double now)
    {
        List<string> due = [];
        while (_core.TryTakeDue(Seconds(now), out var key))
            due.Add(key);
        return due;
    }
}
