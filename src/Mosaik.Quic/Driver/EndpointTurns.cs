using Mosaik.Quic.Driver.Timers;
using Mosaik.Quic.Turns;
using Mosaik.Waiting;

namespace Mosaik.Quic.Driver;

/// <summary>
/// Lets one thread at a time work on an endpoint, and has it done: by a thread that receives, one of the application, the timer,
/// or one of the scheduler.
/// </summary>
/// <remarks>
/// <para>
/// There is no loop and no thread of its own. Whoever has something for the endpoint tries to enter (<see cref="TurnGate"/>).
/// Inside, it does its work directly on the core. If somebody else is inside, the work is left in a queue, and that somebody does
/// it. So a received packet is opened, its data copied into the waiting reader's memory, and answered on the thread that received
/// it, and nobody ever waits for a lock.
/// </para>
/// <para>
/// A full turn is: posted work, due timers, events to the operations that wait for them, transmission, and again until nothing is
/// left or the time is over; then the timer is armed. Who runs one, and when, is decided by <see cref="TurnPolicy"/>.
/// </para>
/// <para>The clock is read once per round of a turn. Inside a turn no user code runs; continuations are posted.</para>
/// </remarks>
internal sealed class EndpointTurns : IThreadPoolWorkItem, IDisposable
{
    private readonly ITurnWork _work;
    private readonly TurnGate _gate;
    private readonly TurnTimer _timer;
    private readonly TurnPolicy _policy = new();
    private readonly NodeWorkItem _scheduled = new();
    private IWork? _unfinished;
    private int _isScheduled;
    private int _expected;

    /// <summary>Begins without a turn.</summary>
    /// <param name="work">What turns do.</param>
    /// <param name="clock">The time.</param>
    /// <param name="scheduler">Where turns run that no thread at hand can run.</param>
    public EndpointTurns(ITurnWork work, TimeProvider clock, TaskScheduler scheduler)
    {
        _work = work;
        Scheduler = scheduler;
        _gate = new TurnGate(RunPosted, Schedule);
        _timer = new TurnTimer(clock, _gate.RequestTurn);
        FineTimers = new FineTimers(clock);
    }

    /// <summary>Inside: whether the timer has to be punctual.</summary>
    public FineTimers FineTimers { get; }

    public TaskScheduler Scheduler { get; }

    /// <summary>Inside a turn: its time, since an arbitrary epoch.</summary>
    public TimeSpan Now { get; private set; }

    /// <summary>
    /// Inside, before anything is done: whether a turn is on its way already. Whoever made work for one has asked for
    /// it, or has just received and will when its reader has run.
    /// </summary>
    public bool IsTurnComing => _work.HasWork;

    /// <summary>Enters if nobody is inside, for an operation of an application thread.</summary>
    public bool TryEnter()
    {
        if (!_gate.TryEnter())
            return false;
        ReadClock();
        return true;
    }

    /// <summary>
    /// Enters for a write of so many bytes; for a small one another thread's short turn is waited for.
    /// </summary>
    public bool TryEnterToWrite(int length)
    {
        if (!(TurnPolicy.WaitsToWrite(length) ? _gate.TryEnterSoon() : _gate.TryEnter()))
            return false;
        ReadClock();
        return true;
    }

    /// <summary>Enters, spinning while another thread is inside.</summary>
    public void Enter()
    {
        _gate.Enter();
        ReadClock();
    }

    /// <summary>Leaves; what the operation produced is transmitted by a turn on the scheduler.</summary>
    public void Leave() => Leave(TurnPolicy.AfterOther(_work.HasWork));

    /// <summary>Leaves after a read.</summary>
    /// <param name="wasTurnComing">What <see cref="IsTurnComing"/> said before it.</param>
    public void LeaveRead(bool wasTurnComing) => Leave(TurnPolicy.AfterRead(wasTurnComing, _work.HasWork));

    /// <summary>Leaves after a write of so many bytes.</summary>
    public void LeaveWritten(int length)
    {
        Leave(_policy.AfterWrite(Now, length, Volatile.Read(ref _expected), _work.HasWork));
        _policy.OnWriterLeft(_timer.Elapsed);
    }

    /// <summary>
    /// Enters with received datagrams if nobody is inside, and does what was left over. Among it may be older ones, and packets
    /// that are overtaken seem to be lost.
    /// </summary>
    public bool TryEnterToReceive()
    {
        if (!TryEnter())
            return false;
        try
        {
            var any = _unfinished is not null && RunQueue(TimeSpan.MaxValue);
            if (RunQueue(TimeSpan.MaxValue) || any)
                ReadClock();
        }
        catch (Exception e)
        {
            _work.OnTurnFailed(e);
        }

        return true;
    }

    /// <summary>
    /// Leaves after datagrams were handled: tells who waits what was received, before anything is sent, as a reader may continue
    /// on the thread that received.
    /// </summary>
    public void LeaveReceived()
    {
        try
        {
            _work.DispatchEvents();
        }
        catch (Exception e)
        {
            _work.OnTurnFailed(e);
        }
        finally
        {
            _gate.Leave(TurnShare.OfHost);
        }
    }

    /// <summary>Inside: somebody has been told of what was received, and is expected to come for it.</summary>
    public void Expect()
    {
        _policy.OnTold(Now);
        Interlocked.Increment(ref _expected);
    }

    /// <summary>One who was expected has come.</summary>
    public void OnCame() => Interlocked.Decrement(ref _expected);

    /// <summary>Runs an action of a handle, now or by whoever is inside.</summary>
    public void Run<TState>(Action<TState> action, TState state)
    {
        if (!TryEnter())
        {
            Post(new ActionWork<TState>(action, state));
            return;
        }

        try
        {
            action(state);
        }
        finally
        {
            Leave();
        }
    }

    /// <summary>Leaves work of an application thread to whoever is inside, or does it.</summary>
    public void Post(IWork work) => _gate.Post(work, TurnShare.OfGuest);

    /// <summary>The same for a thread that receives.</summary>
    public void PostReceived(IWork work) => _gate.Post(work, TurnShare.OfHost);

    /// <summary>Asks for a full turn here and now, or by whoever is inside. Inside: this one shall not end without sending.</summary>
    public void Request() => _gate.RequestTurn();

    /// <summary>The scheduled turn.</summary>
    public void Execute()
    {
        Volatile.Write(ref _isScheduled, 0);
        _gate.RequestTurn();
    }

    /// <summary>Inside: the timer fires no more.</summary>
    public void Dispose() => _timer.Dispose();

    private void ReadClock() => Now = _timer.Elapsed;

    private void Leave(Departure departure)
    {
        switch (departure)
        {
            case Departure.Send:
                _gate.LeaveTurning(TurnShare.OfGuest);
                return;
            case Departure.AskForTurn:
                Schedule();
                break;
        }

        _gate.Leave(TurnShare.OfGuest);
    }

    /// <summary>Asks for a full turn on the scheduler.</summary>
    private void Schedule()
    {
        if (Interlocked.Exchange(ref _isScheduled, 1) != 0)
            return;
        if (ReferenceEquals(Scheduler, TaskScheduler.Default))
        {
            _scheduled.Post(this, preferLocal: !TurnPolicy.GoesBehind(Volatile.Read(ref _expected)));
            return;
        }

        using (CallerContext.Leave())
        {
            _ = Task.Factory.StartNew(
                static turns => ((EndpointTurns)turns!).Execute(), this, CancellationToken.None,
                TaskCreationOptions.DenyChildAttach | TaskCreationOptions.HideScheduler, Scheduler);
        }
    }

    /// <summary>Inside: does what was posted and, if one was asked for, a full turn.</summary>
    private void RunPosted(TurnShare share)
    {
        try
        {
            ReadClock();
            var limit = Now + share.Time;
            RunQueue(limit);
            if (_gate.TakeRequest())
                RunTurn(limit, share.Batches);
            else if (_work.HasWork)
                Schedule();
        }
        catch (Exception e)
        {
            _work.OnTurnFailed(e);
        }
    }

    /// <summary>A full turn, until nothing is left or the time is over; then the rest is another turn's.</summary>
    private void RunTurn(TimeSpan limit, int batches)
    {
        while (!_work.IsGone)
        {
            _work.HandleTimeouts();
            _work.DispatchEvents();
            var active = _work.Transmit(batches);
            // A batch that has left makes room for writers, a reader that took data gives credit: round again.
            active |= _work.DispatchEvents();
            active |= RunQueue(limit);
            if (!active)
                break;
            ReadClock();
            if (Now < limit)
                continue;
            Schedule();
            break;
        }

        if (!_work.IsGone)
            _timer.Arm(Now, _work.NextDeadline);
    }

    private bool RunQueue(TimeSpan limit)
    {
        var work = _unfinished ?? _gate.TakePosted();
        _unfinished = null;
        if (work is null)
            return false;
        while (work is not null)
        {
            // Before it runs: running may put it into the queue again.
            var next = work.Next;
            work.Next = null;
            work.Run();
            work = next;
            if (work is null)
                break;
            ReadClock();
            if (Now < limit)
                continue;
            _unfinished = work;
            Schedule();
            break;
        }

        return true;
    }

    private sealed class ActionWork<TState>(Action<TState> action, TState state) : IWork
    {
        public IWork? Next { get; set; }

        public void Run() => action(state);
    }
}
