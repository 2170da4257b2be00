using System.Net.NetworkInformation;
using System.Net.Sockets;
using Mosaik.Mdns.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Mdns.Driver;

/// <summary>Runs mDNS discovery on all network interfaces. A single loop owns one <see cref="MdnsCore"/> per interface.</summary>
internal sealed class MdnsDriver : IAsyncDisposable
{
    private const int ReceiveQueueCapacity = 256; // datagrams; excess datagrams are dropped

    private static readonly TimeSpan MaxSleep = TimeSpan.FromMinutes(1);

    /// <summary>
    /// The delay before rejoining the multicast groups after an interface change or socket failure. The delay coalesces bursts of changes.
    /// </summary>
    private static readonly TimeSpan RejoinDelay = TimeSpan.FromMilliseconds(200);

    private readonly MdnsOptions _options;
    private readonly IMulticast _multicast;
    private readonly Mailbox<MulticastDatagram> _received;
    private readonly Signal _wake;
    private readonly Dictionary<int, MdnsCore> _networks = [];
    private readonly byte[] _query;
    private readonly string _self;
    private readonly long _epoch;
    private Task _loop = Task.CompletedTask;
    private TimeSpan? _joinAt = TimeSpan.Zero;
    private bool? _isAvailable;
    private int _changed;
    private int _boostRequested;
    private volatile bool _stopping;

    /// <summary>Creates the driver without starting it.</summary>
    /// <param name="options">The settings and callbacks of the local node.</param>
    /// <param name="multicast">The multicast transport, which the driver disposes.</param>
    public MdnsDriver(MdnsOptions options, IMulticast multicast)
    {
        _options = options;
        _multicast = multicast;
        _received = new Mailbox<MulticastDatagram>(ReceiveQueueCapacity, options.Scheduler);
        _wake = new Signal(options.Scheduler, options.TimeProvider);
        _query = MdnsMessage.WriteQuery(options.Service);
        _self = options.GetLocalAnnouncement().Instance;
        _epoch = options.TimeProvider.GetTimestamp();
    }

    private TimeSpan Now => _options.TimeProvider.GetElapsedTime(_epoch);

    public void Start()
    {
        using (CallerContext.Leave())
            _multicast.Start(OnReceived, OnChanged);
        _loop = _options.Scheduler.Start(RunAsync);
    }

    /// <summary>Temporarily raises the query rate, for example while a peer is being looked up.</summary>
    public void BoostQueryRate()
    {
        Volatile.Write(ref _boostRequested, 1);
        _wake.Set();
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        _stopping = true;
        _wake.Set();
        await _loop.ConfigureAwait(false);
        await _multicast.DisposeAsync().ConfigureAwait(false);
    }

    private void OnReceived(MulticastDatagram datagram)
    {
        if (_received.TryPost(datagram))
            _wake.Set();
    }

    private void OnChanged()
    {
        Volatile.Write(ref _changed, 1);
        _wake.Set();
    }

    private async Task RunAsync()
    {
        try
        {
            await SearchAsync().ConfigureAwait(false);
        }
        catch (Exception e)
        {
            _options.OnAvailabilityChanged(e); // the node continues without mDNS
        }
    }

    private async Task SearchAsync()
    {
        while (!_stopping)
        {
            if (Interlocked.Exchange(ref _changed, 0) != 0)
                _joinAt = _joinAt is { } at && at < Now + RejoinDelay ? at : Now + RejoinDelay; // also shortens the retry delay after a failed join
            if (_joinAt <= Now)
                Join();
            if (Interlocked.Exchange(ref _boostRequested, 0) != 0)
            {
                foreach (var core in _networks.Values)
                    core.BoostQueryRate(Now);
            }

            for (var i = 0; i < ReceiveQueueCapacity && _received.TryRead(out var datagram); i++)
                HandleDatagram(datagram);
            SendDue();
            var next = _networks.Values.Select(static c => c.NextTimeout).Append(_joinAt ?? TimeSpan.MaxValue).Min() - Now;
            await _wake.WaitAsync(next < MaxSleep ? RoundUp(next) : MaxSleep).ConfigureAwait(false);
        }
    }

    /// <summary>Rounds a delay up to whole milliseconds. Timers truncate, so the loop would otherwise wake too early and spin.</summary>
    private static TimeSpan RoundUp(TimeSpan time) => TimeSpan.FromMilliseconds(Math.Max(0, Math.Ceiling(time.TotalMilliseconds)));

    private void Join()
    {
        _joinAt = null;
        try
        {
            var joined = _multicast.Join();
            foreach (var gone in _networks.Keys.Except(joined.Select(static n => n.Index)).ToArray())
                _networks.Remove(gone);
            foreach (var network in joined)
            {
                if (!_networks.TryGetValue(network.Index, out var core))
                    _networks[network.Index] = core = new MdnsCore(_self, _options.Random, Now);
                core.HasIpv4 = network.HasIpv4;
                core.BoostQueryRate(Now);
            }

            ReportAvailability(null);
        }
        catch (Exception e) when (e is SocketException or NetworkInformationException)
        {
            _networks.Clear();
            _joinAt = Now + MaxSleep; // retry later, in case the mDNS port becomes available
            ReportAvailability(e);
        }
    }

    private void ReportAvailability(Exception? error)
    {
        if (_isAvailable == (error is null))
            return;
        _isAvailable = error is null;
        _options.OnAvailabilityChanged(error);
    }

    private void HandleDatagram(MulticastDatagram datagram)
    {
        if (!_networks.TryGetValue(datagram.Network, out var core))
            return;
        var now = Now;
        var announcements = MdnsMessage.Read(datagram.Message, _options.Service, _options.NormalizeInstance, out var isQuery);
        if (isQuery)
            core.OnQuery(datagram.OverIpv6, now);
        foreach (var node in announcements.Where(n => n.Instance != _self))
        {
            var isNewOrMoved = core.OnResponse(node, now);
            _options.OnAnnouncement(node, core.LifetimeAt(now), isNewOrMoved);
        }
    }

    private void SendDue()
    {
        var isIsolated = _options.IsIsolated();
        foreach (var (network, core) in _networks)
        {
            if (core.TakeDue(Now, isIsolated) is not { } due)
                continue;
            if ((due.IsQuery ? _query : MdnsMessage.WriteResponse(_options.Service, _options.GetLocalAnnouncement())) is { } message)
                _multicast.Send(network, due.OverIpv6, message);
        }
    }
}
