using Microsoft.Extensions.Logging;

namespace Mosaik.Diagnostics;

/// <summary>
/// Wraps an application's logger and ignores its exceptions. A provider that is disposed or has a full disk would otherwise throw into the
/// caller, which may be a group's main loop. It also completes the CLI commands that a message recommends.
/// </summary>
/// <remarks>The failure is not reported, because logging itself has failed.</remarks>
internal sealed class GuardedLogger(ILogger inner, Func<CommandAdvice?>? getAdvice = null) : ILogger
{
    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull
    {
        try
        {
            return inner.BeginScope(state) is { } scope ? new Scope(scope) : null;
        }
        catch (Exception)
        {
            return null;
        }
    }

    public bool IsEnabled(LogLevel logLevel)
    {
        try
        {
            return inner.IsEnabled(logLevel);
        }
        catch (Exception)
        {
            return false;
        }
    }

    public void Log<TState>(
        LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
    {
        try
        {
            inner.Log(logLevel, eventId, state, exception, getAdvice is null || logLevel < LogLevel.Information ? formatter : AddAdvice(formatter));
        }
        catch (Exception)
        {
            // The log message is dropped.
        }
    }

    private Func<TState, Exception?, string> AddAdvice<TState>(Func<TState, Exception?, string> formatter) => (state, exception) =>
    {
        var text = formatter(state, exception);
        return CommandAdvice.MentionsCommand(text) && getAdvice?.Invoke() is { } advice ? advice.Complete(text) : text;
    };

    private sealed class Scope(IDisposable inner) : IDisposable
    {
        public void Dispose()
        {
            try
            {
                inner.Dispose();
            }
            catch (Exception)
            {
                // A failure to close the scope must not affect the caller.
            }
        }
    }
}
