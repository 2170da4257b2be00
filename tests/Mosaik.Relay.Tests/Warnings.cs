using System.Threading.Channels;
using Microsoft.Extensions.Logging;

namespace Mosaik.Relay.Tests;

/// <summary>A logger that queues a relay's warnings for a test to read.</summary>
internal sealed class Warnings : ILoggerFactory, ILogger
{
    private readonly Channel<string> _lines = Channel.CreateUnbounded<string>();

    public int Count => _lines.Reader.Count;

    public Task<string> NextAsync() => _lines.Reader.ReadAsync().AsTask().WaitAsync(BusyMachine.Timeout);

    public ILogger CreateLogger(string categoryName) => this;

    public void AddProvider(ILoggerProvider provider) => throw new NotSupportedException();

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => null;

    public bool IsEnabled(LogLevel logLevel) => logLevel >= LogLevel.Warning;

    public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter) =>
        _lines.Writer.TryWrite(formatter(state, exception));

    public void Dispose()
    {
        // There is nothing to release.
    }
}
