using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;

namespace Mosaik.Hosting.Tests;

/// <summary>Captures the log messages of a host.</summary>
internal sealed class Lines : ConcurrentQueue<string>, ILoggerProvider, ILogger
{
    /// <summary>The tests of a process share the thread pool, so this event says nothing about the host under test.</summary>
    private const int PoolStarved = 1020;

    private TaskCompletionSource _next = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>The messages at level Warning or above.</summary>
    public ConcurrentQueue<string> Alarms { get; } = new();

    /// <summary>Waits until <paramref name="count"/> messages contain <paramref name="text"/>.</summary>
    public async Task UntilAsync(string text, int count = 1)
    {
        using var patience = new CancellationTokenSource(BusyMachine.Patience);
        while (Volatile.Read(ref _next) is var next && this.Count(line => line.Contains(text, StringComparison.Ordinal)) < count)
            await next.Task.WaitAsync(patience.Token);
    }

    public ILogger CreateLogger(string categoryName) => this;

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => null;

    public bool IsEnabled(LogLevel logLevel) => true;

    public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
    {
        if (logLevel >= LogLevel.Warning && eventId.Id != PoolStarved)
            Alarms.Enqueue(formatter(state, exception));
        Enqueue(formatter(state, exception));
        Interlocked.Exchange(ref _next, new(TaskCreationOptions.RunContinuationsAsynchronously)).SetResult();
    }

    public void Dispose()
    {
    }
}
