using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;

namespace Mosaik.Hosting.Tests;

/// <summary>Captures the log messages of a host.</summary>
internal sealed class CapturedLog : ConcurrentQueue<string>, ILoggerProvider, ILogger
{
    /// <summary>The tests of a process share the thread pool, so this event says nothing about the host under test.</summary>
    private const int PoolStarved = 1020;

    private TaskCompletionSource _next = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>The messages at level Warning or above.</summary>
    public ConcurrentQueue<string> Warnings { get; } = new();

    /// <summary>Waits until <paramref name="count"/> messages contain <paramref name="text"/>.</summary>
    public async Task UntilAsync(string text, int count = 1)
    {
        using var timeout = new CancellationTokenSource(BusyMachine.Timeout);
        while (Volatile.Read(ref _next) is var next && this.Count(line => line.Contains(text, StringComparison.Ordinal)) < count)
            await next.Task.WaitAsync(timeout.Token);
    }

    public ILogger CreateLogger(string categoryName) => this;

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => null;

    public bool IsEnabled(LogLevel logLevel) => true;

    public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
    {
        if (logLevel >= LogLevel.Warning && eventId.Id != PoolStarved)
            Warnings.Enqueue(formatter(state, exception));
        Enqueue(formatter(state, exception));
        Interlocked.Exchange(ref _next, new(TaskCreationOptions.RunContinuationsAsynchronously)).SetResult();
    }

    public void Dispose()
    {
    }
}
