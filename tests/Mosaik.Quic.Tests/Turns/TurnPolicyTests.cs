using Mosaik.Quic.Turns;

namespace Mosaik.Quic.Tests.Turns;

/// <summary>Who sends, and when, as a table. Times are in microseconds.</summary>
public sealed class TurnPolicyTests
{
    /// <summary>
    /// A writer comes. Before him, the last write and the last time that somebody was told of received data.
    /// </summary>
    /// <param name="now">When he comes.</param>
    /// <param name="lastWrite">The write before.</param>
    /// <param name="lastTold">When somebody was told of received data.</param>
    /// <param name="expected">How many were told and have not come.</param>
    /// <param name="length">What he writes.</param>
    /// <param name="hasWork">Whether there is anything to send.</param>
    /// <param name="expectedDeparture">What he does.</param>
    [Theory]
    // A small write after a lull leaves at once.
    [InlineData(1000, 900, 0, 0, 64, true, nameof(SendAction.SendInline))]
    [InlineData(1000, 900, 0, 0, 4096, true, nameof(SendAction.SendInline))]
    // A large one is sealed by another thread, while the next is being prepared.
    [InlineData(1000, 900, 0, 0, 4097, true, nameof(SendAction.Schedule))]
    // Writes that follow each other closely share packets.
    [InlineData(1000, 996, 0, 0, 64, true, nameof(SendAction.Schedule))]
    [InlineData(1000, 995, 0, 0, 64, true, nameof(SendAction.Schedule))]
    [InlineData(1000, 994, 0, 0, 64, true, nameof(SendAction.SendInline))]
    // Few who are on their way are not waited for, many are.
    [InlineData(1000, 900, 990, 3, 64, true, nameof(SendAction.SendInline))]
    [InlineData(1000, 900, 990, 4, 64, true, nameof(SendAction.Schedule))]
    // Not for ever: they may lack a thread.
    [InlineData(6000, 900, 1001, 4, 64, true, nameof(SendAction.Schedule))]
    [InlineData(6000, 900, 1000, 4, 64, true, nameof(SendAction.SendInline))]
    // Nothing came of the write: the window is full, or the connection has ended.
    [InlineData(1000, 900, 0, 0, 64, false, nameof(SendAction.None))]
    [InlineData(1000, 900, 0, 0, 9000, false, nameof(SendAction.None))]
    public void After_a_write(
        int now, int lastWrite, int lastTold, int expected, int length, bool hasWork, string expectedDeparture)
    {
        var policy = new TurnPolicy();
        policy.AfterWrite(At(lastWrite), 1, 0, hasWork: false);
        policy.OnReaderNotified(At(lastTold));
        Assert.Equal(expectedDeparture, policy.AfterWrite(At(now), length, expected, hasWork).ToString());
    }

    /// <summary>Whatever a writer does takes 20 µs, as a call of some systems does.</summary>
    [Theory]
    [InlineData(1, 8)]
    [InlineData(5, 8)]
    [InlineData(6, 100)]
    public void The_time_that_a_writer_spends_sending_is_no_lull(int pause, int sentAtOnce)
    {
        var (policy, now) = (new TurnPolicy(), 1000);
        var departures = Enumerable.Range(0, 100).Select(_ => Write(pause)).ToArray();
        Assert.Equal([.. Enumerable.Repeat(SendAction.SendInline, sentAtOnce), .. Enumerable.Repeat(SendAction.Schedule, 100 - sentAtOnce)], departures);
        Assert.Equal(SendAction.SendInline, Write(after: 6));

        SendAction Write(int after)
        {
            var departure = policy.AfterWrite(At(now += after), 64, 0, hasWork: true);
            policy.OnWriteFinished(At(now += 20));
            return departure;
        }
    }

    [Fact]
    public void The_last_one_of_many_who_answer_sends_for_all()
    {
        var policy = new TurnPolicy();
        policy.OnReaderNotified(At(1000));
        var departures = new List<SendAction>();
        for (var left = 7; left >= 0; left--)
            departures.Add(policy.AfterWrite(At(1100 - (10 * left)), 64, left, hasWork: true));
        Assert.Equal([.. Enumerable.Repeat(SendAction.Schedule, 7), SendAction.SendInline], departures);
    }

    [Theory]
    [InlineData(false, false, nameof(SendAction.None))]
    [InlineData(false, true, nameof(SendAction.Schedule))]
    [InlineData(true, true, nameof(SendAction.None))]
    public void After_a_read_credit_waits_for_a_turn_that_was_coming(bool wasTurnComing, bool hasWork, string expected) =>
        Assert.Equal(expected, TurnPolicy.AfterRead(wasTurnComing, hasWork).ToString());

    [Theory]
    [InlineData(false, nameof(SendAction.None))]
    [InlineData(true, nameof(SendAction.Schedule))]
    public void After_anything_else(bool hasWork, string expected) => Assert.Equal(expected, TurnPolicy.AfterOther(hasWork).ToString());

    [Theory]
    [InlineData(64, true), InlineData(4096, true), InlineData(4097, false)]
    public void Who_writes_little_waits_for_a_short_turn(int length, bool expected) =>
        Assert.Equal(expected, TurnPolicy.ShouldSpinToWrite(length));

    [Theory]
    [InlineData(0, false), InlineData(3, false), InlineData(4, true)]
    public void A_turn_on_the_scheduler_lets_many_go_first(int expected, bool goesBehind) =>
        Assert.Equal(goesBehind, TurnPolicy.ShouldQueueAfterReaders(expected));

    [Fact]
    public void A_guest_does_less_than_a_host()
    {
        var (guest, host) = (TurnBudget.ApplicationThread, TurnBudget.DriverThread);
        Assert.True(guest.Time < host.Time && guest.Batches < host.Batches && guest.Passes < host.Passes);
    }

    private static TimeSpan At(int microseconds) => TimeSpan.FromMicroseconds(microseconds);
}
