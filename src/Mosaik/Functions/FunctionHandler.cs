using Mosaik.Functions.Driver;

namespace Mosaik.Functions;

/// <summary>Serves a function on this node until the handler or the node is disposed.</summary>
public sealed class FunctionHandler : IAsyncDisposable
{
    internal FunctionHandler(HandlerDriver driver) => Driver = driver;

    /// <summary>The number of calls that are running.</summary>
    public int RunningCalls => Driver.GetSnapshot().Running;

    /// <summary>The number of calls that have returned a response or a typed error.</summary>
    public long ServedCalls => Driver.GetSnapshot().Served;

    /// <summary>The number of calls that threw an unexpected exception, were canceled, or had a request that could not be decoded.</summary>
    public long FailedCalls => Driver.GetSnapshot().Failed;

    internal HandlerDriver Driver { get; }

    /// <summary>Stops accepting calls, and waits up to <see cref="HandlerOptions.DrainTimeout"/> for the running calls.</summary>
    public ValueTask DisposeAsync() => Driver.StopAsync(CancellationToken.None);
}
