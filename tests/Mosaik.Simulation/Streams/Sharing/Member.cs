using Mosaik.Simulation.Deployments;
using Mosaik.Streams;
using Mosaik.Testing;

namespace Mosaik.Simulation.Streams.Sharing;

/// <summary>One call of <c>ProcessAsync</c>. Its handler takes a random time, throws for some messages, and reports to the oracles.</summary>
internal sealed class Member : IDisposable
{
    public const int MaxAttempts = 3;

    /// <summary>Without a limit of attempts, poison ends after this time, because no flush would return while nothing else is written.</summary>
    private static readonly TimeSpan PoisonTime = TimeSpan.FromSeconds(4);

    private static readonly TimeSpan DrainTimeout = TimeSpan.FromSeconds(2);

    private readonly SharingWorld _world;
    private readonly Subscription _subscription;
    private readonly SimulationRandom _random;
    private readonly int _concurrency;
    private readonly CancellationTokenSource _stop = new();
    private readonly List<Message> _running = [];
    private readonly Dictionary<(Message Message, long Generation), int> _failedAttempts = []; // of the messages that wait for a retry
    private readonly List<Message> _skipped = [];
    private (Message Message, long Generation, int AttemptCount) _lastFailure;
    private TimeSpan? _stoppedAt;
    private TimeSpan _occupiedAt;

    public Member(SharingWorld world, Subscription subscription, Host host, SimulationRandom random)
    {
        (_world, _subscription, Host, Rule, _random) = (world, subscription, host, subscription.Rules[^1], random);
        _concurrency = random.Pick(1, 2, 8);
        var options = Rule.ApplyTo(new()
        {
            Name = subscription.Name,
            Concurrency = _concurrency,
            MaxAttempts = subscription.MaxAttempts,
            RetryDelay = subscription.RetryDelay,
            Timeout = subscription.Timeout,
            Consumer = new() { QueueSize = subscription.QueueSize, OnLoss = OnLoss },
        });
        Completion = world.Spawn($"{this} has failed", async () =>
        {
            await host.Node.Streams.ProcessAsync(SharingWorld.Stream, HandleAsync, options, _stop.Token);
            if (!host.IsDead && (_stoppedAt is null || _running.Count > 0 || UnreportedSkipCount != 0))
                world.Fail("SS-4", $"{this} has completed with {_running.Count} running handlers and {UnreportedSkipCount} unreported messages; stopped at: {_stoppedAt}");
        });
    }

    public Host Host { get; }

    public Rule Rule { get; }

    public Subscription Subscription => _subscription;

    public Task Completion { get; }

    public bool IsIdle => Host.IsDead || Completion.IsCompleted || (_running.Count == 0 && Host.Node.Streams.GetMembers().All(static member => member.IsIdle));

    /// <summary>The number of skipped messages for which the library has not called <c>OnLoss</c> yet.</summary>
    public int UnreportedSkipCount { get; private set; }

    /// <summary>For how long all workers have been occupied since the world last settled.</summary>
    public TimeSpan OccupiedTime { get; set; }

    /// <summary>Records that the member or its node has been asked to stop.</summary>
    public void OnStopping() => _stoppedAt ??= _world.Now;

    public void Stop()
    {
        OnStopping();
        _stop.Cancel();
    }

    public void Dispose() => _stop.Dispose();

    public override string ToString() => $"the member of {_subscription.Name} on {Host}";

    private void OnLoss(DatumLoss loss)
    {
        if (loss.Cause == DatumLossCause.HandlerFailed)
            OnSkipped();
        else if (loss.Cause != DatumLossCause.Disconnected)
            _world.Fail("SS-7", $"{this} reports an unexpected loss: {loss.Message}");
    }

    // The library reports a skipped message right after its last attempt.
    private void OnSkipped()
    {
        if (Host.IsDead)
            return;
        var (message, generation, attemptCount) = _lastFailure;
        var copy = message.Copies[_subscription.Index];
        var key = Rule.KeyOf(message.Reading);
        var isKeyPoisoned = key is not null && _skipped.Count(other => Rule.KeyOf(other.Reading) == key) >= 2;
        if (_subscription.MaxAttempts > 0 && attemptCount != _subscription.MaxAttempts)
            _world.Fail("SS-7", $"{this} skips {message} after {attemptCount} attempts");
        if (_subscription.MaxAttempts == 0 && copy.FaultyAt is null && !isKeyPoisoned)
            _world.Fail("SS-8", $"{this} skips {message}, which has failed only because of an outage");
        _failedAttempts.Remove((message, generation));
        _skipped.Add(message);
        (copy.IsSkipped, UnreportedSkipCount) = (true, _subscription.MaxAttempts > 0 ? UnreportedSkipCount - 1 : 0);
    }

    private async Task HandleAsync(StreamMessage<Reading> received, CancellationToken cancellationToken)
    {
        if (Host.IsDead)
            return;
        var message = _world.Sources[received.Value.Source].Messages[received.Value.Number];
        var copy = message.Copies[_subscription.Index];
        _world.Record(Host.Index, _subscription.Name, (received.Value.Source * 1_000_000) + received.Value.Number);
        if (received.Value != message.Reading || received.ProducerId != message.Source.Host.Id)
            _world.Fail("SS-1", $"{this} gets {received} instead of {message}");
        if (!_failedAttempts.Remove((message, received.Generation), out var failedAttempts))
            _subscription.CheckStart(this, message, received.Generation);
        _subscription.OnAttempt(message);
        CheckConcurrency(message);
        _running.Add(message);
        copy.RunningCount++;
        _occupiedAt = _world.Now;
        var (startedAt, hasTimedOut) = (_world.Now, false);
        try
        {
            var hangs = message.Hangs && _subscription.Timeout is not null && copy.FaultyAt is null;
            await Host.DelayAsync(hangs ? Timeout.InfiniteTimeSpan : message.IsInstant ? TimeSpan.Zero : PickDuration(), cancellationToken);
            cancellationToken.ThrowIfCancellationRequested();
        }
        catch (OperationCanceledException) when (!Host.IsDead && (_world.Now - startedAt >= _subscription.Timeout || !(_world.Now - _stoppedAt >= DrainTimeout)))
        {
            hasTimedOut = _world.Now - startedAt >= _subscription.Timeout;
            if (!hasTimedOut)
            {
                _world.Fail("SS-4", $"{this} cancels {message} before the drain timeout and its time limit");
                throw;
            }
        }
        finally
        {
            OccupiedTime += _running.Count == _concurrency ? _world.Now - _occupiedAt : TimeSpan.Zero;
            _running.Remove(message);
            copy.RunningCount--;
        }

        if (Host.IsDead)
            return;
        if (hasTimedOut || IsFaulty(message, copy))
        {
            copy.FaultyAt ??= _world.Now;
        }
        else if (_subscription.Outage?.Invoke(this) != true)
        {
            copy.FinishedBy.Add(this);
            return;
        }

        _lastFailure = (message, received.Generation, _failedAttempts[(message, received.Generation)] = failedAttempts + 1);
        UnreportedSkipCount += failedAttempts + 1 == _subscription.MaxAttempts ? 1 : 0;
        _world.Faults.Count(FaultKind.BrokenMachine);
        throw new HandlerException();
    }

    private bool IsFaulty(Message message, Message.Copy copy)
    {
        var isPoison = message.IsPoison || (message.Reading.Device == _subscription.PoisonDevice && !message.IsInstant);
        return (isPoison && (_subscription.MaxAttempts > 0 || (_world.IsLoaded && !(_world.Now - copy.FaultyAt >= PoisonTime))))
            || (message.FailsOnce && copy.FaultyAt is null) || message.FailuresLeft-- > 0;
    }

    private void CheckConcurrency(Message message)
    {
        if (_running.Count >= _concurrency)
            _world.Fail("SS-3", $"{this} runs more than {_concurrency} handlers");
        if (Rule.KeyOf(message.Reading) is { } key && _running.Exists(other => Rule.KeyOf(other.Reading) == key))
            _world.Fail("SS-3", $"{this} starts {message} while it handles another message of {key}");
    }

    // The longest duration exceeds the drain timeout.
    private TimeSpan PickDuration() => _random.NextDouble() switch
    {
        _ when Host.IsSlow => _random.Milliseconds(400, 1200),
        < 0.4 => TimeSpan.Zero,
        < 0.94 => _random.Milliseconds(1, 30),
        < 0.995 => _random.Milliseconds(50, 300),
        _ => _random.Milliseconds(1000, 3000),
    };

    /// <summary>The exception of a handler that is meant to fail.</summary>
    internal sealed class HandlerException() : Exception("The handler has failed on purpose.");
}
