using Mosaik.Quic.Scheduling;

namespace Mosaik.Quic.Tests.Turns;

/// <summary>Tests when data is sent, and on which thread. Times are in microseconds.</summary>
public sealed class TurnPolicyTests
{
    /// <summary>Checks how a write is sent, given the previous write and the pending readers.</summary>
    /// <param name="now">The time of the write.</param>
    /// <param name="lastWrite">The time of the previous write.</param>
    /// <param name="lastNotified">When a reader was last notified of received data.</param>
    /// <param name="pendingReaders">The number of readers that were notified and have not resumed.</param>
    /// <param name="length">The number of bytes written.</param>
    /// <param name="hasWork">Whether there is anything to send.</param>
    /// <param name="expectedAction">The name of the expected send action.</param>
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
    public void A_write_is_sent_inline_or_scheduled(
        int now, int lastWrite, int lastNotified, int pendingReaders, int length, bool hasWork, string expectedAction)
    {
        var policy = new SendSchedulingPolicy();
        policy.DecideAfterWrite(At(lastWrite), 1, 0, hasDataToSend: false);
        policy.OnReaderNotified(At(lastNotified));
        Assert.Equal(expectedAction, policy.DecideAfterWrite(At(now), length, pendingReaders, hasWork).ToString());
    }

    /// <summary>Each write takes 20 µs, as a system call does on some platforms.</summary>
    [Theory]
    [InlineData(1, 8)]
    [InlineData(5, 8)]
    [InlineData(6, 100)]
    public void Time_spent_sending_does_not_count_as_idle(int pause, int sentInline)
    {
        var (policy, now) = (new SendSchedulingPolicy(), 1000);
        var actions = Enumerable.Range(0, 100).Select(_ => Write(pause)).ToArray();
        Assert.Equal([.. Enumerable.Repeat(SendAction.SendInline, sentInline), .. Enumerable.Repeat(SendAction.Schedule, 100 - sentInline)], actions);
        Assert.Equal(SendAction.SendInline, Write(after: 6));

        SendAction Write(int after)
        {
            var action = policy.DecideAfterWrite(At(now += after), 64, 0, hasDataToSend: true);
            policy.OnWriteFinished(At(now += 20));
            return action;
        }
    }

    [Fact]
    public void The_last_pending_reader_sends_all_responses()
    {
        var policy = new SendSchedulingPolicy();
        policy.OnReaderNotified(At(1000));
        var actions = new List<SendAction>();
        for (var left = 7; left >= 0; left--)
            actions.Add(policy.DecideAfterWrite(At(1100 - (10 * left)), 64, left, hasDataToSend: true));
        Assert.Equal([.. Enumerable.Repeat(SendAction.Schedule, 7), SendAction.SendInline], actions);
    }

    [Theory]
    [InlineData(false, false, nameof(SendAction.None))]
    [InlineData(false, true, nameof(SendAction.Schedule))]
    [InlineData(true, true, nameof(SendAction.None))]
    public void Credit_from_a_read_uses_an_already_pending_turn(bool wasTurnPending, bool hasWork, string expected) =>
        Assert.Equal(expected, SendSchedulingPolicy.DecideAfterRead(wasTurnPending, hasWork).ToString());

    [Theory]
    [InlineData(false, nameof(SendAction.None))]
    [InlineData(true, nameof(SendAction.Schedule))]
    public void Other_operations_schedule_a_turn_if_there_is_work(bool hasWork, string expected) => Assert.Equal(expected, SendSchedulingPolicy.DecideAfterOtherOperation(hasWork).ToString());

    [Theory]
    [InlineData(64, true), InlineData(4096, true), InlineData(4097, false)]
    public void Only_small_writes_spin_for_the_lock(int length, bool expected) =>
        Assert.Equal(expected, SendSchedulingPolicy.ShouldSpinToWrite(length));

    [Theory]
    [InlineData(0, false), InlineData(3, false), InlineData(4, true)]
    public void A_turn_is_queued_after_four_or_more_pending_readers(int pendingReaders, bool queuesAfterReaders) =>
        Assert.Equal(queuesAfterReaders, SendSchedulingPolicy.ShouldQueueAfterReaders(pendingReaders));

    [Fact]
    public void An_application_thread_has_a_smaller_budget_than_a_driver_thread()
    {
        var (application, driver) = (EventLoopBudget.ApplicationThread, EventLoopBudget.DriverThread);
        Assert.True(application.MaxTime < driver.MaxTime && application.MaxBatches < driver.MaxBatches && application.MaxPasses < driver.MaxPasses);
    }

    private static TimeSpan At(int microseconds) => TimeSpan.FromMicroseconds(microseconds);
}
