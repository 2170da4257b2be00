using Microsoft.Extensions.Logging;

namespace Mosaik.Diagnostics;

/// <summary>Writes warnings and errors to standard error. A node that was started with a preset and without a logger uses this class.</summary>
internal sealed class StandardErrorLogger : ILoggerFactory, ILogger
{
    public static StandardErrorLogger Instance { get; } = new();

    public ILogger CreateLogger(string categoryName) => this;

    public void AddProvider(ILoggerProvider provider) =>
        throw new NotSupportedException("The default logger accepts no providers. Set NetworkOptions.LoggerFactory to your own factory.");

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => null;

    public bool IsEnabled(LogLevel logLevel) => logLevel is >= LogLevel.Warning and < LogLevel.None;

    public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
    {
        if (!IsEnabled(logLevel))
            return;
        var level = logLevel == LogLevel.Warning ? "warning" : "error";
        var details = exception is null ? "" : Environment.NewLine + exception;
        Console.Error.WriteLine(FormattableString.Invariant($"Mosaik {level} {eventId.Id}: {formatter(state, exception)}{details}"));
    }

    public void Dispose()
    {
        // The process owns standard error.
    }
}
