using System.Net.NetworkInformation;
using System.Net.Sockets;
using Mosaik.Mdns.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Mdns.Driver;

/// <summary>Runs mDNS discovery. A single loop owns one <see cref="MdnsCore"/> per network interface. Disposes the transport.</summary>
internal sealed class MdnsDriver(MdnsOptions options, IMulticastTransport multicast) : IAsyncDisposable
{
    private const int ReceiveQueueCapacity = 256; // datagrams; excess datagrams are dropped

    private static readonly TimeSpan MaxSleep = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan JoinRetryDelay = TimeSpan.FromMinutes(1);

    /// <summary>The delay before rejoining the multicast groups after an interface change or socket failure. It coalesces bursts.</summary>
    private static readonly TimeSpan RejoinDelay = TimeSpan.FromMilliseconds(200);

    private readonly Mailbox<MulticastDatagram> _receiveQueue = new(ReceiveQueueCapacity, options.Scheduler);
    private readonly Signal _wakeSignal = new(options.Scheduler, options.TimeProvider);
    private readonly Dictionary<int, MdnsCore> _coresByInterface = [];
    private readonly byte[] _query = MdnsMessage.WriteQuery(options.Service);
    private readonly string _localInstance = options.GetLocalAnnouncement([]).Instance; // this node's DNS-SD instance name
    private readonly long _startTimestamp = options.TimeProvider.GetTimestamp();
    private Task _loop = Task.CompletedTask;
    private TimeSpan _joinAt = TimeSpan.Zero; // when to join the multicast groups; MaxValue if no join is scheduled
    private bool? _lastReportedAvailability;
    private bool _hasReportedFirstRound;
    private int _interfacesChanged;
    private int _boostRequested;
    private volatile bool _isStopping;

    private TimeSpan Now => options.TimeProvider.GetElapsedTime(_startTimestamp);

    public void Start()
    {
        using (CallerContext.Leave()) // the transport must not capture the caller's ExecutionContext
            multicast.Start(OnReceived, OnInterfacesChanged);
        _loop = options.Scheduler.Start(RunAsync);
    }

    /// <summary>Temporarily raises the query rate, for example while a peer is being looked up.</summary>
    public void BoostQueryRate()
    {
        Volatile.Write(ref _boostRequested, 1);
        _wakeSignal.Set();
    }

    public async ValueTask DisposeAsync()
    {
        _isStopping = true;
        _wakeSignal.Set();
        await _loop.ConfigureAwait(false);
        await multicast.DisposeAsync().ConfigureAwait(false);
    }

    private void OnReceived(MulticastDatagram datagram)
    {
        if (_receiveQueue.TryPost(datagram))
            _wakeSignal.Set();
    }

    private void OnInterfacesChanged()
    {
        Volatile.Write(ref _interfacesChanged, 1);
        _wakeSignal.Set();
    }

    private async Task RunAsync()
    {
        try
        {
            await ProcessEventsAsync().ConfigureAwait(false);
        }
        catch (Exception e)
        {
            options.OnAvailabilityChanged(e); // the node continues without mDNS
            if (!_hasReportedFirstRound)
                ReportFirstRound();
        }
    }

    private void ReportFirstRound()
    {
        _hasReportedFirstRound = true;
        options.OnFirstRoundFinished?.Invoke();
    }

    private async Task ProcessEventsAsync()
    {
        while (!_isStopping)
        {
            var haveInterfacesChanged = Interlocked.Exchange(ref _interfacesChanged, 0) != 0;
            if (haveInterfacesChanged && _joinAt >= Now + RejoinDelay)
                _joinAt = Now + RejoinDelay; // also shortens the retry delay after a failed join
            if (_joinAt <= Now)
                JoinGroups();
            if (Interlocked.Exchange(ref _boostRequested, 0) != 0)
            {
                foreach (var core in _coresByInterface.Values)
                    core.BoostQueryRate(Now);
            }

            for (var i = 0; i < ReceiveQueueCapacity && _receiveQueue.TryRead(out var datagram); i++)
                HandleDatagram(datagram);
            SendDueMessages();
            if (!_hasReportedFirstRound && _coresByInterface.Values.All(static core => core.HasFinishedFirstRound))
                ReportFirstRound();
            var delay = _coresByInterface.Values.Select(static c => c.NextTimeout).Append(_joinAt).Min() - Now;
            await _wakeSignal.WaitAsync(delay < MaxSleep ? RoundUp(delay) : MaxSleep).ConfigureAwait(false);
        }
    }

    /// <summary>Rounds a delay up to whole milliseconds. Timers truncate, so the loop would otherwise wake too early and spin.</summary>
    private static TimeSpan RoundUp(TimeSpan time) => TimeSpan.FromMilliseconds(Math.Max(0, Math.Ceiling(time.TotalMilliseconds)));

    private void JoinGroups()
    {
        _joinAt = TimeSpan.MaxValue;
        try
        {
            var interfaces = multicast.JoinGroups();
            foreach (var removedIndex in _coresByInterface.Keys.Except(interfaces.Select(static n => n.Index)).ToArray())
                _coresByInterface.Remove(removedIndex);
            foreach (var networkInterface in interfaces)
            {
                if (!_coresByInterface.TryGetValue(networkInterface.Index, out var core))
                    _coresByInterface[networkInterface.Index] = core = new MdnsCore(_localInstance, options.Random, Now);
                core.HasIpv4 = networkInterface.HasIpv4;
                core.BoostQueryRate(Now);
            }

            ReportAvailability(error: null);
        }
        catch (Exception e) when (e is SocketException or NetworkInformationException)
        {
            _coresByInterface.Clear();
            _joinAt = Now + JoinRetryDelay; // the mDNS port may become available
            ReportAvailability(e);
        }
    }

    private void ReportAvailability(Exception? error)
    {
        if (_lastReportedAvailability == (error is null))
            return;
        _lastReportedAvailability = error is null;
        options.OnAvailabilityChanged(error);
    }

    private void HandleDatagram(MulticastDatagram datagram)
    {
        if (!_coresByInterface.TryGetValue(datagram.InterfaceIndex, out var core))
            return;
        var now = Now;
        var announcements = MdnsMessage.Read(datagram.Message, options.Service, options.NormalizeInstance, out var isQuery);
        if (isQuery)
            core.OnQuery(datagram.OverIpv6, now);
        foreach (var node in announcements.Where(n => n.Instance != _localInstance))
        {
            var isNewOrMoved = core.OnResponse(node, now);
            options.OnAnnouncement(node, core.GetAnnouncementLifetime(now), isNewOrMoved);
        }
    }

    private void SendDueMessages()
    {
        var isIsolated = options.IsIsolated(); // a node without gossip neighbors queries more often
        foreach (var (networkInterface, core) in _coresByInterface)
        {
            if (core.TakeDueMessage(Now, isIsolated) is not { } sendRequest)
                continue;
            var message = sendRequest.IsQuery
                ? _query
                : MdnsMessage.WriteResponse(options.Service, options.GetLocalAnnouncement(multicast.GetAddresses(networkInterface)));
            if (message is not null)
                multicast.Send(networkInterface, sendRequest.OverIpv6, message);
        }
    }
}
