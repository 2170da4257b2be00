using Microsoft.Extensions.Logging;

namespace Mosaik.Simulation;

/// <summary>Forwards a node's log to the run's log. Errors are reported to the world even if logging is off.</summary>
internal sealed class WorldLogger(NodeWorld world, string node) : ILoggerFactory, ILogger
{
    private const int StatesDifferEvent = 9440;

    public ILogger CreateLogger(string categoryName) => this;

    public void AddProvider(ILoggerProvider provider)
    {
        // There is one log.
    }

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => null;

    public bool IsEnabled(LogLevel logLevel) => logLevel >= (world.IsLogging ? LogLevel.Debug : LogLevel.Information);

    public void Log<TState>(
        LogLevel logLevel, EventId eventId, TState state, Exception? exception,
        Func<TState, Exception?, string> formatter)
    {
        if (logLevel >= LogLevel.Information)
            world.OnEvent(node, eventId.Id);
        if (eventId.Id == StatesDifferEvent)
            world.Fail(StateHashOracle.Invariant, $"{node}: {formatter(state, exception)}");
        if (logLevel == LogLevel.Warning)
            world.OnWarning(node, () => formatter(state, exception));
        if (logLevel < LogLevel.Error && !world.IsLogging)
            return;
        var message = formatter(state, exception);
        world.Log($"{node} {logLevel} {message}{(exception is null ? "" : " " + exception)}");
        if (logLevel >= LogLevel.Error)
            world.OnError(node, message, exception);
    }

    public void Dispose()
    {
        // Nothing is held.
    }
}
