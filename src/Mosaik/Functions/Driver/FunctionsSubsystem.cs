using Mosaik.Functions.Driver.Rust;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Functions.Driver;

/// <summary>Owns the handlers and callers of a node, and the loop that runs their timers. Calls themselves bypass the loop.</summary>
internal sealed class FunctionsSubsystem : ISubsystem
{
    private readonly FunctionsContext _context;
    private int _isStarted;

    public FunctionsSubsystem(FunctionsContext context)
    {
        _context = context;
        Server = new FunctionServer(context, EnsureStarted);
        Client = new FunctionClient(context, Server, EnsureStarted);
        context.Node.Router.Register(WireProtocol.SharedFunctions, Server);
        context.Node.Router.Register(WireProtocol.Functions, new RustCallAcceptor(Server));
    }

    public string Name => "functions";

    public FunctionServer Server { get; }

    public FunctionClient Client { get; }

    public ValueTask LeaveAsync(CancellationToken cancellationToken) => Server.WaitForCallersAsync(cancellationToken);

    public ValueTask DisposeAsync()
    {
        Client.Close();
        Server.Close();
        _context.Changed.Set();
        return _context.Tasks.WhenEmptyAsync();
    }

    // A node that uses no functions runs no tasks for them.
    private void EnsureStarted()
    {
        _context.Changed.Set();
        if (Interlocked.Exchange(ref _isStarted, 1) != 0)
            return;
        _context.StartApplicationCode(RunAsync);
        _context.Tasks.Start(WatchCatalogAsync);
    }

    private async Task RunAsync()
    {
        while (!_context.Termination.IsCancellationRequested)
        {
            var delay = TimeMath.Earliest(Server.Tick(), Client.Tick()) - _context.Now;
            await _context.Changed.WaitAsync(delay is { } time ? TimeMath.Max(time, TimeSpan.FromMilliseconds(1)) : Timeout.InfiniteTimeSpan).ConfigureAwait(false);
        }
    }

    private async Task WatchCatalogAsync()
    {
        try
        {
            await foreach (var _ in _context.Discovery.WatchCatalogAsync(_context.Termination).ConfigureAwait(false))
                _context.Changed.Set();
        }
        catch (Exception error) when (error is OperationCanceledException or NetworkClosedException)
        {
            // The node has stopped.
        }
    }
}
