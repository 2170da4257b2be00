using System.Net.NetworkInformation;
using System.Net.Sockets;
using Mosaik.Mdns.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Mdns.Driver;

/// <summary>Runs mDNS discovery on all network interfaces. A single loop owns one <see cref="MdnsCore"/> per interface.</summary>
internal sealed class MdnsDriver : IAsyncDisposable
{
    private const int MaxWaiting = 256; // datagrams; excess datagrams are dropped

    private static readonly TimeSpan LongestSleep = TimeSpan.FromMinutes(1);

    /// <summary>Debounces interface changes, which come in bursts. A failed socket is reopened after the same delay.</summary>
    private static readonly TimeSpan Settling = TimeSpan.FromMilliseconds(200);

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
    private bool? _isReached;
    private int _changed;
    private int _hurry;
    private volatile bool _stopping;

    /// <summary>Creates the driver without starting it.</summary>
    /// <param name="options">The settings and callbacks of the local node.</param>
    /// <param name="multicast">The multicast transport, which the driver disposes.</param>
    public MdnsDriver(MdnsOptions options, IMulticast multicast)
    {
        _options = options;
        _multicast = multicast;
        _received = new Mailbox<MulticastDatagram>(MaxWaiting, options.Scheduler);
        _wake = new Signal(options.Scheduler, options.TimeProvider);
        _query = MdnsMessage.WriteQuery(options.Service);
        _self = options.Own().Instance;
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
    public void Hurry()
    {
        Volatile.Write(ref _hurry, 1);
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
            _options.Reached(e); // the node continues without mDNS
        }
    }

    private async Task SearchAsync()
    {
        while (!_stopping)
        {
            if (Interlocked.Exchange(ref _changed, 0) != 0)
                _joinAt = _joinAt is { } at && at < Now + Settling ? at : Now + Settling; // also shortens the retry delay after a failed join
            if (_joinAt <= Now)
                Join();
            if (Interlocked.Exchange(ref _hurry, 0) != 0)
            {
                foreach (var core in _networks.Values)
                    core.Hurry(Now);
            }

            for (var i = 0; i < MaxWaiting && _received.TryRead(out var datagram); i++)
                Take(datagram);
            SendDue();
            var next = _networks.Values.Select(static c => c.NextTimeout).Append(_joinAt ?? TimeSpan.MaxValue).Min() - Now;
            await _wake.WaitAsync(next < LongestSleep ? RoundUp(next) : LongestSleep).ConfigureAwait(false);
        }
    }

    /// <summary>Timers round down to milliseconds; a loop that wakes too early would spin.</summary>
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
                core.Hurry(Now);
            }

            Tell(null);
        }
        catch (Exception e) when (e is SocketException or NetworkInformationException)
        {
            _networks.Clear();
            _joinAt = Now + LongestSleep; // the port may be free then
            Tell(e);
        }
    }

    private void Tell(Exception? problem)
    {
        if (_isReached == (problem is null))
            return;
        _isReached = problem is null;
        _options.Reached(problem);
    }

    private void Take(MulticastDatagram datagram)
    {
        if (!_networks.TryGetValue(datagram.Network, out var core))
            return;
        var now = Now;
        var heard = MdnsMessage.Read(datagram.Message, _options.Service, _options.Identify, out var isQuery);
        if (isQuery)
            core.OnQuery(datagram.OverIpv6, now);
        foreach (var node in heard.Where(n => n.Instance != _self))
        {
            var isNews = core.OnAnswer(node, now);
            _options.Heard(node, core.LifetimeAt(now), isNews);
        }
    }

    private void SendDue()
    {
        var isAlone = _options.IsAlone();
        foreach (var (network, core) in _networks)
        {
            if (core.TakeDue(Now, isAlone) is not { } due)
                continue;
            if ((due.IsQuery ? _query : MdnsMessage.WriteResponse(_options.Service, _options.Own())) is { } message)
                _multicast.Send(network, due.OverIpv6, message);
        }
    }
}
