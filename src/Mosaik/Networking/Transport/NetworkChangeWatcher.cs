using System.Net;
using System.Net.NetworkInformation;

namespace Mosaik.Networking.Transport;

/// <summary>Reports when this host's addresses change, which may mean that it has joined another network.</summary>
internal sealed class NetworkChangeWatcher : IDisposable
{
    private readonly Action _onChanged;
    private IReadOnlyList<(IPAddress Address, int PrefixLength)> _lastAddresses = LocalInterfaces.GetAddresses();

    /// <summary>Starts monitoring.</summary>
    /// <param name="onChanged">Called on any thread.</param>
    public NetworkChangeWatcher(Action onChanged)
    {
        _onChanged = onChanged;
        NetworkChange.NetworkAddressChanged += OnAddressChanged;
        NetworkChange.NetworkAvailabilityChanged += OnAvailabilityChanged;
    }

    public void Dispose()
    {
        NetworkChange.NetworkAddressChanged -= OnAddressChanged;
        NetworkChange.NetworkAvailabilityChanged -= OnAvailabilityChanged;
    }

    private void OnAddressChanged(object? sender, EventArgs e)
    {
        Volatile.Write(ref _lastAddresses, LocalInterfaces.GetAddresses());
        _onChanged();
    }

    /// <summary>On Linux, only this event signals IPv6 address changes. It also fires for unrelated changes, so compare the addresses.</summary>
    private void OnAvailabilityChanged(object? sender, NetworkAvailabilityEventArgs e)
    {
        if (!LocalInterfaces.GetAddresses().SequenceEqual(Volatile.Read(ref _lastAddresses)))
            OnAddressChanged(sender, e);
    }
}
