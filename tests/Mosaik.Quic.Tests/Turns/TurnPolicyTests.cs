using Mosaik.Quic.Turns;

namespace Mosaik.Quic.Tests.Turns;

/// <summary>Tests when data is sent, and on which thread. Times are in microseconds.</summary>
public sealed class TurnPolicyTests
{
    /// <summary>Checks how a write is sent, given the previous write and the pending readers.</summary>
    /// <param name="now">The time of the write.</param>
    /// <param name="lastWrite">The time of the previous write.</param>
    /// <param name="lastTold">When a reader was last notified of received data.</param>
    /// <param name="pendingReaders">The number of readers that were notified and have not resumed.</param>
    /// <param name="length">The number of bytes written.</param>
    /// <param name="hasWork">Whether there is anything to send.</param>
    /// <param name="expectedDeparture">The name of the expected send action.</param>
    [Theory]
    // A small write after an idle gap is sent inline.
    [InlineData(1000, 900, 0, 0, 64, true, nameof(SendAction.SendInline))]
    [InlineData(1000, 900, 0, 0, 4096, true, nameof(SendAction.SendInline))]
    // A large write is encrypted on another thread while the writer prepares the next one.
    [InlineData(1000, 900, 0, 0, 4097, true, nameof(SendAction.Schedule))]
    // Writes that follow each other closely share packets.
    [InlineData(1000, 996, 0, 0, 64, true, nameof(SendAction.Schedule))]
    [InlineData(1000, 995, 0, 0, 64, true, nameof(SendAction.Schedule))]
    [InlineData(1000, 994, 0, 0, 64, true, nameof(SendAction.SendInline))]
    // With four or more pending readers, the write is batched with their responses.
    [InlineData(1000, 900, 990, 3, 64, true, nameof(SendAction.SendInline))]
    [InlineData(1000, 900, 990, 4, 64, true, nameof(SendAction.Schedule))]
    // Batching times out, because the readers may be waiting for a thread.
    [InlineData(6000, 900, 1001, 4, 64, true, nameof(SendAction.Schedule))]
    [InlineData(6000, 900, 1000, 4, 64, true, nameof(SendAction.SendInline))]
    // There is nothing to send: the window is full, or the connection is closed.
    [InlineData(1000, 900, 0, 0, 64, false, nameof(SendAction.None))]
    [InlineData(1000, 900, 0, 0, 9000, false, nameof(SendAction.None))]
    public void After_a_write(
        int now, int lastWrite, int lastTold, int pendingReaders, int length, bool hasWork, string expectedDeparture)
    {
        var policy = new TurnPolicy();
        policy.AfterWrite(At(lastWrite), 1, 0, hasWork: false);
        policy.OnReaderNotified(At(lastTold));
        Assert.Equal(expectedDeparture, policy.AfterWrite(At(now), length, pendingReaders, hasWork).ToString());
    }

    /// <summary>Each write takes 20 µs, as a system call does on some platforms.</summary>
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
    public void A_turn_on_the_scheduler_lets_many_go_first(int pendingReaders, bool goesBehind) =>
        Assert.Equal(goesBehind, TurnPolicy.ShouldQueueAfterReaders(pendingReaders));

    [Fact]
    public void A_guest_does_less_than_a_host()
    {
        var (guest, host) = (TurnBudget.ApplicationThread, TurnBudget.DriverThread);
        Assert.True(guest.Time < host.Time && guest.Batches < host.Batches && guest.Passes < host.Passes);
    }

    private static TimeSpan At(int microseconds) => TimeSpan.FromMicroseconds(microseconds);
}
