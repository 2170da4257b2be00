using Microsoft.AspNetCore.Components;
using Microsoft.AspNetCore.Components.Server.Circuits;
using Microsoft.Extensions.DependencyInjection;

namespace Mosaik.AspNetCore.Reads;

/// <summary>Reports the page of a Blazor Server circuit to <see cref="HubReadScopes"/>, because all pages share one hub and its methods.</summary>
internal sealed class CircuitPageTracker(IServiceProvider provider, HubReadScopes scopes) : CircuitHandler
{
    private readonly NavigationManager _navigation = provider.GetRequiredService<NavigationManager>();
    private readonly BlazorPages _pages = provider.GetRequiredService<BlazorPages>();
    private BlazorPages.Page? _page;

    public override int Order => int.MinValue; // the application's handlers may read

    public override Task OnCircuitOpenedAsync(Circuit circuit, CancellationToken cancellationToken)
    {
        _page = _pages.Find(_navigation.ToBaseRelativePath(_navigation.Uri));
        if (provider.GetService<PersistentComponentState>() is { } state)
            RenderedPath.Receive(state, Navigate);

        // No component exists yet, so this subscription precedes the router's, which renders the next page. It ends with the circuit's services.
        _navigation.LocationChanged += (_, change) => Navigate(_navigation.ToBaseRelativePath(change.Location));
        return scopes.OpenPageAsync(_page);
    }

    // A circuit that reconnects has a new connection.
    public override Task OnConnectionUpAsync(Circuit circuit, CancellationToken cancellationToken) => scopes.OpenPageAsync(_page);

    private void Navigate(string relativeUrl)
    {
        _page = _pages.Find(relativeUrl);
        scopes.Navigate(_page);
    }
}
