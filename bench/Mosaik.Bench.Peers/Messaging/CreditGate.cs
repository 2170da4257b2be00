using Mosaik.Bench.Contracts.Messaging;

namespace Mosaik.Bench.Peers.Messaging;

/// <summary>
/// Adds credit-based backpressure to brokers that would otherwise drop a fast producer's messages. Consumers report how many messages they
/// have received, and the producer waits when the slowest is a full window behind. Four reports per window add negligible cost.
/// </summary>
internal sealed class CreditGate(MessagePlan plan)
{
    private const int MaxWindowMessages = 65_536;
    private const int MaxWindowBytes = 16 * 1024 * 1024;
    private const int ReportsPerWindow = 4;

    private readonly Lock _lock = new();
    private readonly long[] _received = new long[plan.Consumers];
    private TaskCompletionSource? _wait;
    private long _sent;

    /// <summary>Returns the number of messages from one producer after which a consumer sends a report.</summary>
    public static int ReportEvery(MessagePlan plan) => Math.Max(1, Window(plan) / ReportsPerWindow);

    /// <summary>Waits until the next message may be sent.</summary>
    public ValueTask EnterAsync()
    {
        lock (_lock)
        {
            if (_sent++ - _received.Min() < Window(plan))
                return ValueTask.CompletedTask;
            _wait = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            return new ValueTask(_wait.Task);
        }
    }

    /// <summary>Records how many of this producer's messages a consumer has received.</summary>
    public void Report(int consumer, long received)
    {
        lock (_lock)
        {
            _received[consumer] = Math.Max(_received[consumer], received);
            if (_wait is null || _sent - _received.Min() >= Window(plan))
                return;
            _wait.TrySetResult();
            _wait = null;
        }
    }

    private static int Window(MessagePlan plan) => Math.Clamp(MaxWindowBytes / plan.Size, 16, MaxWindowMessages);
}
