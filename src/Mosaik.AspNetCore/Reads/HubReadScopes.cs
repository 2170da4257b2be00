using System.Collections.Concurrent;
using System.Reflection;
using System.Runtime.CompilerServices;
using Microsoft.AspNetCore.Authorization;
using Microsoft.AspNetCore.Components.Server.Circuits;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.SignalR;
using Mosaik.Collections;
using Mosaik.Collections.Driver;

namespace Mosaik.AspNetCore.Reads;

/// <summary>
/// Gives each invocation of a SignalR hub a <see cref="ReadScope"/>. That includes the events of Blazor Server, which arrive through a hub.
/// SignalR authorizes an invocation before it runs the filters, so this class is both the first filter and the first authorization handler.
/// </summary>
/// <remarks>
/// The methods begin their scopes outside their async parts, so that a scope also covers what SignalR does next: the other authorization
/// handlers, or the enumeration of a returned stream. The scopes never end, because streams and Blazor's event handlers outlive the invocation.
/// No wait is canceled, because SignalR still runs the invocations of a client that has disconnected.
/// </remarks>
internal sealed class HubReadScopes : IHubFilter, IAuthorizationHandler
{
    // The application's hub methods and pages bound the number of entries. A null profile allows stale reads.
    private readonly ConcurrentDictionary<(Type Hub, MethodInfo? Method, Stage Stage, BlazorPages.Page? Page), ReadProfile?> _profiles = new();

    // A circuit runs concurrently with its hub, and a connection's features are not thread-safe.
    private readonly ConditionalWeakTable<HubCallerContext, BlazorPages.Page?> _pages = [];
    private readonly AsyncLocal<CircuitCall?> _circuitCall = new();

    private enum Stage
    {
        Connection,
        Authorization,
        Invocation,
        Disconnection,
    }

    public Task OnConnectedAsync(HubLifetimeContext context, Func<HubLifetimeContext, Task> next)
    {
        // The connection can outlive the request that has the endpoint.
        if (context.Context.GetHttpContext()?.GetEndpoint()?.Metadata.GetMetadata<AllowStaleReadsAttribute>() is { } exemption)
            context.Context.Features.Set(exemption);
        return RunAsync(ReadScope.Begin(), FindProfile(context.Context, context.Hub, method: null, Stage.Connection), () => next(context));
    }

    public Task HandleAsync(AuthorizationHandlerContext context) => context.Resource is HubInvocationContext call
        ? PrepareAsync(ReadScope.Begin(), FindProfile(call.Context, call.Hub, call.HubMethod, Stage.Authorization))
        : Task.CompletedTask;

    public ValueTask<object?> InvokeMethodAsync(HubInvocationContext invocationContext, Func<HubInvocationContext, ValueTask<object?>> next)
    {
        return InvokeAsync(ReadScope.Begin(), invocationContext, next);

        async ValueTask<object?> InvokeAsync(ReadScope scope, HubInvocationContext call, Func<HubInvocationContext, ValueTask<object?>> invoke)
        {
            var profile = FindProfile(call.Context, call.Hub, call.HubMethod, Stage.Invocation);
            if (call.Hub.GetType().Assembly == typeof(Circuit).Assembly)
                _circuitCall.Value = new(call.Context, call.Hub, call.HubMethod, scope, profile);
            await PrepareAsync(scope, profile).ConfigureAwait(false);
            return await invoke(call).ConfigureAwait(false);
        }
    }

    public Task OnDisconnectedAsync(HubLifetimeContext context, Exception? exception, Func<HubLifetimeContext, Exception?, Task> next) =>
        RunAsync(ReadScope.Begin(), FindProfile(context.Context, context.Hub, method: null, Stage.Disconnection), () => next(context, exception));

    /// <summary>Attributes the rest of the current invocation of Blazor's hub, and the connection's later invocations, to a page.</summary>
    public Task OpenPageAsync(BlazorPages.Page? page) =>
        _circuitCall.Value is { } call ? call.Scope.PrepareAsync(SetPage(call, page), CancellationToken.None) : Task.CompletedTask;

    /// <summary>
    /// Like <see cref="OpenPageAsync"/>, for a caller that cannot wait. The invocation keeps its profile if both pages need current reads, so
    /// that the next navigation from the same page awaits its reads in advance.
    /// </summary>
    public void Navigate(BlazorPages.Page? page)
    {
        if (_circuitCall.Value is not { } call)
            return;
        var profile = SetPage(call, page);
        // The profile takes effect synchronously, and a read waits itself.
        _ = call.Scope.PrepareAsync(profile is null ? null : call.Profile ?? profile, CancellationToken.None);
    }

    private static async Task RunAsync(ReadScope scope, ReadProfile? profile, Func<Task> next)
    {
        await PrepareAsync(scope, profile).ConfigureAwait(false);
        await next().ConfigureAwait(false);
    }

    private static async Task PrepareAsync(ReadScope scope, ReadProfile? profile)
    {
        await scope.PrepareAsync(profile, CancellationToken.None).ConfigureAwait(false);
        profile?.RecordRun(); // the scope has no end at which it could record the run
    }

    private ReadProfile? SetPage(CircuitCall call, BlazorPages.Page? page)
    {
        _pages.AddOrUpdate(call.Connection, page);
        return FindProfile(call.Connection, call.Hub, call.Method, Stage.Invocation);
    }

    private ReadProfile? FindProfile(HubCallerContext connection, Hub hub, MethodInfo? method, Stage stage) =>
        connection.Features.Get<AllowStaleReadsAttribute>() is not null ? null : _profiles.GetOrAdd(
            (hub.GetType(), method, stage, _pages.TryGetValue(connection, out var page) ? page : null),
            static key => key.Page is { AllowsStaleReads: true } || ReadProfile.IsExempt(key.Hub) || (key.Method is not null && ReadProfile.IsExempt(key.Method))
                ? null
                : new());

    private sealed record CircuitCall(HubCallerContext Connection, Hub Hub, MethodInfo Method, ReadScope Scope, ReadProfile? Profile);
}
