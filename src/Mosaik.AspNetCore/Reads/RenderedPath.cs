using System.Diagnostics.CodeAnalysis;
using Microsoft.AspNetCore.Components;
using Microsoft.AspNetCore.Components.Web;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;

namespace Mosaik.AspNetCore.Reads;

/// <summary>
/// Passes the path of a page from its HTTP request to the Blazor circuit, as persistent component state. If an enhanced navigation or form
/// is redirected, the circuit's <see cref="NavigationManager"/> keeps the URL of a page that it does not show.
/// </summary>
[UnconditionalSuppressMessage("Trimming", "IL2026", Justification = "The state is a string.")]
internal static class RenderedPath
{
    private const string Key = "Mosaik.RenderedPath";

    public static void Send(HttpContext context)
    {
        // An error page is routed in the same request, and a key must be persisted only once.
        if (context.RequestServices.GetService<PersistentComponentState>() is not { } state || !context.Items.TryAdd(state, null))
            return;
        _ = state.RegisterOnPersisting(PersistAsync, RenderMode.InteractiveServer); // ends with the request's services

        Task PersistAsync()
        {
            state.PersistAsJson(Key, context.Request.Path.ToUriComponent().TrimStart('/'));
            return Task.CompletedTask;
        }
    }

    /// <summary>Reports each path before the page's components are rendered, for as long as the circuit exists.</summary>
    public static void Receive(PersistentComponentState state, Action<string> onPath)
    {
        _ = state.RegisterOnRestoring(Restore, new() { AllowUpdates = true });

        void Restore()
        {
            if (state.TryTakeFromJson<string>(Key, out var path) && path is not null)
                onPath(path);
        }
    }
}
