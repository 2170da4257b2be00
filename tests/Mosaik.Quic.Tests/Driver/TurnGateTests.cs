using Mosaik.Quic.Driver;
using Mosaik.Quic.Turns;

namespace Mosaik.Quic.Tests.Driver;

public sealed class TurnGateTests
{
    [Fact]
    public void A_host_stays_until_nothing_is_left()
    {
        var work = new Work(20);
        work.Gate.Post(work, TurnBudget.DriverThread);
        Assert.Equal((0, 0), (work.Left, work.HandOvers));
    }

    [Fact]
    public void A_guest_leaves_the_work_of_others_to_others()
    {
        var work = new Work(20);
        Assert.True(work.Gate.TryEnter());
        work.Gate.Post(work, TurnBudget.DriverThread);
        work.Gate.Leave(TurnBudget.ApplicationThread);
        Assert.Equal((20 - TurnBudget.ApplicationThread.Passes, 1), (work.Left, work.HandOvers));
        Assert.All(work.Shares, static share => Assert.Equal(TurnBudget.ApplicationThread, share));
        // The next turn finishes the work that was handed over.
        work.Gate.RequestTurn();
        Assert.Equal((0, 1), (work.Left, work.HandOvers));
    }

    /// <summary>A work item that requeues itself, like continuous traffic.</summary>
    private sealed class Work : IWork
    {
        public Work(int count)
        {
            Left = count;
            Gate = new TurnGate(Run, () => HandOvers++);
        }

        public TurnGate Gate { get; }

        public int Left { get; private set; }

        public int HandOvers { get; private set; }

        public List<TurnBudget> Shares { get; } = [];

        public IWork? Next { get; set; }

        void IWork.Run()
        {
            if (--Left > 0)
                Gate.Post(this, TurnBudget.DriverThread);
        }

        private void Run(TurnBudget share)
        {
            Gate.TakeRequest();
            if (Gate.TakePosted() is not { } work)
                return;
            Shares.Add(share);
            work.Run();
        }
    }
}
