using Microsoft.Extensions.Logging;

namespace Mosaik.Simulation.Discovery;

/// <summary>The logger of one node. It writes to the run's log and fails the run on any error.</summary>
internal sealed class WorldLog(int node, EventLog events, Action<string> onError) : ILoggerFactory, ILogger
{
    public ILogger CreateLogger(string categoryName) => this;

    public void AddProvider(ILoggerProvider provider) => throw new NotSupportedException();

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => null;

    public bool IsEnabled(LogLevel logLevel) => logLevel >= LogLevel.Error || (events.IsLogging && logLevel >= LogLevel.Debug);

    public void Log<TState>(
        LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
    {
        if (events.IsLogging)
            events.Line($"n{node} {logLevel} {formatter(state, exception)}");
        if (logLevel >= LogLevel.Error)
            onError($"n{node}: {formatter(state, exception)} {exception}");
    }

    public void Dispose()
    {
        // Nothing is held.
    }
}
