using Microsoft.Extensions.Logging;

namespace Mosaik.Diagnostics;

/// <summary>
/// Wraps the application's logger factory so that its loggers never throw (<see cref="GuardedLogger"/>). A failure to create a logger still
/// propagates to the code that starts the node.
/// </summary>
internal sealed class GuardedLoggerFactory(ILoggerFactory inner) : ILoggerFactory
{
    public ILogger CreateLogger(string categoryName) => new GuardedLogger(inner.CreateLogger(categoryName));

    public void AddProvider(ILoggerProvider provider) => inner.AddProvider(provider);

    /// <summary>Does nothing, because the application owns the wrapped factory.</summary>
    public void Dispose()
    {
    }
}
