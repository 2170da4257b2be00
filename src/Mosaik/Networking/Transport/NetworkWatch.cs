using System.Net;
using System.Net.NetworkInformation;

namespace Mosaik.Networking.Transport;

/// <summary>Reports when this host's addresses change, which may mean that it has joined another network.</summary>
internal sealed class NetworkWatch : IDisposable
{
    private readonly Action _changed;
    private IReadOnlyList<(IPAddress Address, int PrefixLength)> _known = LocalInterfaces.Read();

    /// <summary>Starts monitoring.</summary>
    /// <param name="changed">Called on any thread.</param>
    public NetworkWatch(Action changed)
    {
        _changed = changed;
        NetworkChange.NetworkAddressChanged += OnAddressChanged;
        NetworkChange.NetworkAvailabilityChanged += OnAvailabilityChanged;
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        NetworkChange.NetworkAddressChanged -= OnAddressChanged;
        NetworkChange.NetworkAvailabilityChanged -= OnAvailabilityChanged;
    }

    private void OnAddressChanged(object? sender, EventArgs e)
    {
        Volatile.Write(ref _known, LocalInterfaces.Read());
        _changed();
    }

    /// <summary>On Linux, only this event signals IPv6 address changes. It also fires for unrelated changes, so compare the addresses.</summary>
    private void OnAvailabilityChanged(object? sender, NetworkAvailabilityEventArgs e)
    {
        if (!LocalInterfaces.Read().SequenceEqual(Volatile.Read(ref _known)))
            OnAddressChanged(sender, e);
    }
}
