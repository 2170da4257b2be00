using Mosaik.Quic.Driver;
using Mosaik.Quic.Scheduling;

namespace Mosaik.Quic.Tests.Driver;

public sealed class DriverLockTests
{
    [Fact]
    public void A_driver_thread_runs_all_queued_work()
    {
        var work = new Work(20);
        work.Gate.Post(work, EventLoopBudget.DriverThread);
        Assert.Equal((0, 0), (work.Left, work.HandOvers));
    }

    [Fact]
    public void An_application_thread_hands_over_work_beyond_its_budget()
    {
        var work = new Work(20);
        Assert.True(work.Gate.TryEnter());
        work.Gate.Post(work, EventLoopBudget.DriverThread);
        work.Gate.Leave(EventLoopBudget.ApplicationThread);
        Assert.Equal((20 - EventLoopBudget.ApplicationThread.MaxPasses, 1), (work.Left, work.HandOvers));
        Assert.All(work.Budgets, static budget => Assert.Equal(EventLoopBudget.ApplicationThread, budget));
        // The next turn finishes the work that was handed over.
        work.Gate.RequestTurn();
        Assert.Equal((0, 1), (work.Left, work.HandOvers));
    }

    /// <summary>A work item that requeues itself, like continuous traffic.</summary>
    private sealed class Work : IDriverWorkItem
    {
        public Work(int count)
        {
            Left = count;
            Gate = new DriverLock(Run, () => HandOvers++);
        }

        public DriverLock Gate { get; }

        public int Left { get; private set; }

        public int HandOvers { get; private set; }

        public List<EventLoopBudget> Budgets { get; } = [];

        public IDriverWorkItem? Next { get; set; }

        void IDriverWorkItem.Run()
        {
            if (--Left > 0)
                Gate.Post(this, EventLoopBudget.DriverThread);
        }

        private void Run(EventLoopBudget budget)
        {
            Gate.TryClearTurnRequest();
            if (Gate.TakePostedWork() is not { } work)
                return;
            Budgets.Add(budget);
            work.Run();
        }
    }
}
