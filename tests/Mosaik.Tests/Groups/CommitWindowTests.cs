using Mosaik.Groups.Protocol.Calls;

namespace Mosaik.Tests.Groups;

/// <summary>The window is driven by a model of a link, to which 1,000 bytes are offered per millisecond.</summary>
public sealed class CommitWindowTests
{
    private const int CallBytes = 1000;

    private readonly CommitWindow _window = new();
    private readonly Queue<int> _commitTimes = new();
    private int _now, _linkFreeAt, _waitingCalls;

    [Theory, InlineData(1), InlineData(2000)]
    public void A_constant_latency_limits_nothing(int latency)
    {
        Run(milliseconds: 10_000, latency, millisecondsPerCall: 0);
        Assert.Equal(long.MaxValue, _window.LimitBytes);
    }

    [Fact]
    public void A_backlog_grows_slowly_but_without_a_bound_and_leaves_no_limit_behind()
    {
        Run(milliseconds: 5000, latency: 2, millisecondsPerCall: 10);
        Assert.InRange(_linkFreeAt - _now, 1000, 2000);
        Run(milliseconds: 55_000, latency: 2, millisecondsPerCall: 10);
        Assert.InRange(_linkFreeAt - _now, 10_000, 16_000);
        Run(milliseconds: 30_000, latency: 2, millisecondsPerCall: 0);
        Assert.Equal(long.MaxValue, _window.LimitBytes);
    }

    [Theory, InlineData(400), InlineData(3000)]
    public void A_higher_latency_holds_calls_back_for_less_than_one_commit(int latency)
    {
        Run(milliseconds: 1000, latency: 2, millisecondsPerCall: 0);
        Run(milliseconds: 2 * latency, latency, millisecondsPerCall: 0);
        Assert.Equal(0, _waitingCalls);
    }

    private void Run(int milliseconds, int latency, int millisecondsPerCall)
    {
        for (var end = _now + milliseconds; _now < end; _now++)
        {
            var now = TimeSpan.FromMilliseconds(_now);
            for (; _commitTimes.TryPeek(out var time) && time <= _now; _commitTimes.Dequeue())
                _window.OnCompleted(CallBytes, now);
            for (_waitingCalls++; _waitingCalls > 0 && _commitTimes.Count * CallBytes < _window.LimitBytes; _waitingCalls--)
            {
                _linkFreeAt = Math.Max(_linkFreeAt, _now) + millisecondsPerCall;
                _commitTimes.Enqueue(_linkFreeAt + latency);
                _window.OnSubmitted(_commitTimes.Count * CallBytes, now);
            }
        }
    }
}
