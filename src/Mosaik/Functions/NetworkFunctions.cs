using System.Runtime.CompilerServices;
using Mosaik.Functions.Driver;
using Mosaik.Functions.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Functions;

/// <summary>Serves and calls functions: typed remote procedure calls (RPC) with load balancing and failover.</summary>
public sealed class NetworkFunctions
{
    internal NetworkFunctions(FunctionsSubsystem subsystem) => Subsystem = subsystem;

    internal FunctionsSubsystem Subsystem { get; }

    /// <summary>Serves a function on this node. Calls run concurrently, and in no particular order.</summary>
    /// <typeparam name="TRequest">The type of the request.</typeparam>
    /// <typeparam name="TResponse">The type of the response.</typeparam>
    /// <param name="function">The function.</param>
    /// <param name="handler">Runs one call.</param>
    /// <param name="options">The options, or null for the defaults.</param>
    /// <exception cref="InvalidOperationException">This node already serves the function.</exception>
    [OverloadResolutionPriority(2)] // an async lambda fits several overloads
    public FunctionHandler Serve<TRequest, TResponse>(
        FunctionDefinition<TRequest, TResponse> function, Func<TRequest, CallContext, ValueTask<TResponse>> handler, HandlerOptions? options = null)
    {
        ArgumentNullException.ThrowIfNull(function);
        ArgumentNullException.ThrowIfNull(handler);
        options ??= new HandlerOptions();
        function.Validate();
        options.Validate();
        handler = FunctionReadScopes.Wrap(Subsystem.Server.Context, handler);
        var driver = new HandlerDriver<TRequest, TResponse>(Subsystem.Server, function, handler, options);
        SchemaLog.WarnIfOmitted(driver.Context.Logger, driver.Codecs.Signature.Request, driver.Codecs.Signature.Response, driver.Codecs.Signature.Error);
        Subsystem.Server.Add(driver);
        return new FunctionHandler(driver);
    }

    /// <inheritdoc cref="Serve{TRequest, TResponse}(FunctionDefinition{TRequest, TResponse}, Func{TRequest, CallContext, ValueTask{TResponse}}, HandlerOptions?)"/>
    [OverloadResolutionPriority(1)]
    public FunctionHandler Serve<TRequest, TResponse>(
        FunctionDefinition<TRequest, TResponse> function, Func<TRequest, CallContext, Task<TResponse>> handler, HandlerOptions? options = null)
    {
        ArgumentNullException.ThrowIfNull(handler);
        return Serve(function, (request, call) => new ValueTask<TResponse>(handler(request, call)), options);
    }

    /// <inheritdoc cref="Serve{TRequest, TResponse}(FunctionDefinition{TRequest, TResponse}, Func{TRequest, CallContext, ValueTask{TResponse}}, HandlerOptions?)"/>
    public FunctionHandler Serve<TRequest, TResponse>(
        FunctionDefinition<TRequest, TResponse> function, Func<TRequest, CallContext, TResponse> handler, HandlerOptions? options = null)
    {
        ArgumentNullException.ThrowIfNull(handler);
        return Serve(function, (request, call) => new ValueTask<TResponse>(handler(request, call)), options);
    }

    /// <summary>Serves a function without a result on this node. Calls run concurrently, and in no particular order.</summary>
    /// <typeparam name="TRequest">The type of the request.</typeparam>
    /// <param name="function">The function.</param>
    /// <param name="handler">Runs one call.</param>
    /// <param name="options">The options, or null for the defaults.</param>
    /// <exception cref="InvalidOperationException">This node already serves the function.</exception>
    [OverloadResolutionPriority(3)]
    public FunctionHandler Serve<TRequest>(
        FunctionDefinition<TRequest, ValueTuple> function, Func<TRequest, CallContext, ValueTask> handler, HandlerOptions? options = null)
    {
        ArgumentNullException.ThrowIfNull(handler);
        return Serve<TRequest, ValueTuple>(function, RunAsync, options);

        async ValueTask<ValueTuple> RunAsync(TRequest request, CallContext call)
        {
            await handler(request, call).ConfigureAwait(false);
            return default;
        }
    }

    /// <inheritdoc cref="Serve{TRequest}(FunctionDefinition{TRequest, ValueTuple}, Func{TRequest, CallContext, ValueTask}, HandlerOptions?)"/>
    public FunctionHandler Serve<TRequest>(
        FunctionDefinition<TRequest, ValueTuple> function, Func<TRequest, CallContext, Task> handler, HandlerOptions? options = null)
    {
        ArgumentNullException.ThrowIfNull(handler);
        return Serve(function, (request, call) => new ValueTask(handler(request, call)), options);
    }

    /// <summary>Serves a function without a result on this node. Each call awaits the handler and discards the handler's result.</summary>
    /// <typeparam name="TRequest">The type of the request.</typeparam>
    /// <typeparam name="TDiscarded">The type of the discarded result.</typeparam>
    /// <param name="function">The function.</param>
    /// <param name="handler">Runs one call.</param>
    /// <param name="options">The options, or null for the defaults.</param>
    public FunctionHandler Serve<TRequest, TDiscarded>(
        FunctionDefinition<TRequest, ValueTuple> function, Func<TRequest, CallContext, ValueTask<TDiscarded>> handler, HandlerOptions? options = null)
    {
        // Without this overload, (key, _) => map.SetAsync(key, 1) would be an Action, and the call would succeed before the write.
        ArgumentNullException.ThrowIfNull(handler);
        return Serve(function, (request, call) => new ValueTask(handler(request, call).AsTask()), options);
    }

    /// <inheritdoc cref="Serve{TRequest}(FunctionDefinition{TRequest, ValueTuple}, Func{TRequest, CallContext, ValueTask}, HandlerOptions?)"/>
    [OverloadResolutionPriority(-1)]
    public FunctionHandler Serve<TRequest>(
        FunctionDefinition<TRequest, ValueTuple> function, Action<TRequest, CallContext> handler, HandlerOptions? options = null)
    {
        ArgumentNullException.ThrowIfNull(handler);
        return Serve<TRequest>(function, RunAsync, options);

        ValueTask RunAsync(TRequest request, CallContext call)
        {
            handler(request, call);
            return default;
        }
    }

    /// <summary>Returns a caller of a function. Callers share the node's connections, so creating a caller for each call is cheap.</summary>
    /// <typeparam name="TRequest">The type of the request.</typeparam>
    /// <typeparam name="TResponse">The type of the response.</typeparam>
    /// <param name="function">The function.</param>
    /// <param name="options">The options, or null for the defaults.</param>
    public Caller<TRequest, TResponse> Caller<TRequest, TResponse>(FunctionDefinition<TRequest, TResponse> function, CallerOptions? options = null)
    {
        ArgumentNullException.ThrowIfNull(function);
        function.Validate();
        options?.Validate();
        var key = new CallerKey(
            function.Id, function.GetType(), function.Format, function.Idempotent, function.MaxMessageBytes, function.HandlersMust, function.HandlerTickets);
        var client = Subsystem.Client;
        var driver = client.Find(key) ?? new CallerDriver(
            client, key, function.Name, new FunctionCodecs<TRequest, TResponse>(function, client.Context.DefaultFormat));
        return new Caller<TRequest, TResponse>(driver, options ?? new());
    }

    internal FunctionsSnapshot GetSnapshot() => new(Subsystem.Server.GetSnapshots(), Subsystem.Client.GetSnapshots());

    /// <summary>Calls a function with an encoded request, without a type check.</summary>
    internal async ValueTask<(bool IsError, byte[] Body)> CallRawAsync(
        UniqueId id, string format, byte[] request, TimeSpan timeout, CancellationToken cancellationToken)
    {
        var reply = await CreateRawCaller(id, format).CallAsync(request, new CallerOptions { Timeout = timeout }, cancellationToken).ConfigureAwait(false);
        return (reply.Status == ReplyStatus.Error, reply.Body);
    }

    /// <summary>Waits for a handler, and returns its format and types.</summary>
    /// <exception cref="TimeoutException">No handler became available.</exception>
    internal async ValueTask<FunctionSignature> DescribeAsync(UniqueId id, TimeSpan timeout, CancellationToken cancellationToken)
    {
        var driver = CreateRawCaller(id, FunctionSignature.AnyFormat);
        var available = new CallerWhen(driver.ObserveHandlers()).Available();
        while (true)
        {
            await available.WaitAsync(timeout, cancellationToken).ConfigureAwait(false);
            if (driver.FindHandlerSignature() is { } signature)
                return signature;
        }
    }

    private CallerDriver CreateRawCaller(UniqueId id, string format) => new(
        Subsystem.Client,
        new CallerKey(id, typeof(byte[]), format, IsIdempotent: false, FunctionWire.MaxMessageBytes, [], []),
        RecentNames.Find(id) ?? id.ToString("S", null),
        new FunctionCodecs { Signature = new FunctionSignature(format, IsIdempotent: false, FunctionWire.MaxMessageBytes, null, null, null) });
}
