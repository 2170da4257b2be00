using Microsoft.Extensions.Logging;

namespace Mosaik.Diagnostics;

/// <summary>
/// Wraps the application's logger factory so that its loggers never throw (<see cref="GuardedLogger"/>). A failure to create a logger still
/// propagates to the code that starts the node.
/// </summary>
/// <param name="inner">The application's factory.</param>
/// <param name="getAdvice">Returns the options for the CLI commands that messages recommend, or null while the node has no address.</param>
internal sealed class GuardedLoggerFactory(ILoggerFactory inner, Func<CommandAdvice?> getAdvice) : ILoggerFactory
{
    public ILogger CreateLogger(string categoryName) => new GuardedLogger(inner.CreateLogger(categoryName), getAdvice);

    public void AddProvider(ILoggerProvider provider) => inner.AddProvider(provider);

    /// <summary>Does nothing, because the application owns the wrapped factory.</summary>
    public void Dispose()
    {
    }
}
