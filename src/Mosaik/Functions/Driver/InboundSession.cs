using System.Diagnostics;
using Mosaik.Discovery;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Functions.Protocol;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Transport;
using Mosaik.Postcard;
using Mosaik.Primitives;
using Mosaik.Protocols.Driver;

namespace Mosaik.Functions.Driver;

/// <summary>The handler's end of a shared connection. Its public members require <see cref="FunctionServer.Lock"/>.</summary>
internal sealed class InboundSession(FunctionServer server, PeerId peer) : FunctionConnection(server.Context, peer)
{
    private const int MaxEarlyCancellations = 256;

    private readonly Dictionary<ulong, CallerBinding> _bindings = [];
    private readonly Dictionary<ulong, IncomingCall> _calls = [];
    private readonly Queue<ulong> _earlyCancellations = []; // a cancellation can overtake a large request
    private volatile PeerInfo? _caller;

    public bool IsIdle => _calls.Count == 0;

    public async Task RunAsync(InboundConnection inbound)
    {
        ITransportStream stream;
        try
        {
            using var deadline = inbound.StartDeadline(Context.Termination);
            stream = await inbound.Connection.AcceptStreamAsync(TransportStreamDirection.Bidirectional, deadline.Token).ConfigureAwait(false);
        }
        catch (Exception error) when (error is TransportException or OperationCanceledException)
        {
            inbound.Connection.Abort(CloseCode.Cancelled, CloseCode.Cancelled.Name);
            return;
        }

        var reason = await ExchangeAsync(inbound.Connection, stream).ConfigureAwait(false);
        lock (server.Lock)
        {
            foreach (var binding in _bindings.Values.ToArray())
                Unbind(binding, reason);
            foreach (var call in _calls.Values)
                call.Cancel();
        }
    }

    public void SendGoAway() => Send(FunctionFrameKind.GoAway, 0);

    public void SendOffer(CallerBinding binding, int slots)
    {
        var header = new PostcardWriter(stackalloc byte[16]);
        header.WriteCount(slots);
        Send(FunctionFrameKind.Offer, binding.Id, header.Written);
    }

    public void Unbind(CallerBinding binding, string reason)
    {
        if (!_bindings.Remove(binding.Id))
            return;
        binding.Handler.Bindings.Remove(binding);
        binding.Handler.Admission.Remove(binding);
        binding.Handler.SendOffers();
        SendUnbound(binding.Id, reason);
    }

    /// <summary>Queues the reply to an admitted call, unless the call already has a reply.</summary>
    public void EnqueueReply(IncomingCall call, CallReply reply)
    {
        if (!_calls.Remove(call.Id))
            return;
        if (reply.Detail == ReplyDetail.None)
        {
            Enqueue(FunctionFrameKind.Reply, call.Id, [(byte)reply.Status], reply.Body);
            return;
        }

        var text = reply.Detail == ReplyDetail.Null ? FunctionWire.EncodeText(CallReply.NullText) : reply.Body;
        Enqueue(FunctionFrameKind.Reply, call.Id, [(byte)ReplyStatus.Failed, (byte)reply.Detail], text);
    }

    protected override bool OnFrame(FunctionFrameKind kind, ulong id, ref PostcardReader header, ReadOnlySpan<byte> body)
    {
        if (kind == FunctionFrameKind.Hello)
            return OnHello(header.ReadBytes()) && (header.IsAtEnd || OnName(ref header));
        if (_caller is not { } caller)
            return false;
        if (kind == FunctionFrameKind.Call)
            return OnCall(id, caller, ref header, body);
        if (kind == FunctionFrameKind.Bind)
            return OnBind(id, caller, ref header);
        lock (server.Lock)
        {
            if (kind == FunctionFrameKind.Cancel)
                OnCancel(id);
            else if (_bindings.TryGetValue(id, out var binding))
                OnBindingFrame(kind, binding);
        }

        return true;
    }

    private static string? Explain(LinkAuthorizer.LinkAuthorization authorization) =>
        authorization.RejectionReason is { } reason ? $"The handler does not allow the caller: {reason}." : null;

    // The connection authenticates the peer entry, so a call depends neither on gossip nor on the clocks that expire the catalog's entries.
    private bool OnHello(ReadOnlySpan<byte> bytes)
    {
        var reader = new PostcardReader(bytes, PostcardForm.Canonical);
        if (!PeerEntryLayout.TryRead(ref reader, out var layout) || !reader.TryReadEnd())
            return false;
        var entry = new PeerEntry(bytes.ToArray(), layout);
        if (entry.Id != Peer)
            return false;
        if (entry.NetworkId != Context.NetworkId)
        {
            Abort(CloseCode.DifferentNetwork);
            return false;
        }

        _caller = new PeerInfo(entry, Transport?.Rtt);
        return true;
    }

    // Only a caller that understands Welcome sends its name.
    private bool OnName(ref PostcardReader header)
    {
        ReadName(ref header);
        var welcome = new PostcardWriter([]);
        welcome.WriteString(Context.SharedName);
        welcome.WriteString(Context.Zone);
        Enqueue(FunctionFrameKind.Welcome, 0, welcome.ToArrayAndDispose(), []); // the answer to the next frame flushes it
        return header.IsValid();
    }

    private bool OnBind(ulong id, PeerInfo caller, ref PostcardReader header)
    {
        var function = header.ReadId();
        var signature = FunctionSignature.Read(ref header);
        if (!header.IsValid())
            return false;
        var handler = server.Find(function);
        if (handler is null)
        {
            SendUnbound(id, HandlerDriver.NotServedText);
            return true;
        }

        var authorization = handler.Authorizer.Evaluate(caller.Entry);
        var codecs = handler.Codecs.Find(signature.Format);
        var problem = Explain(authorization) ?? codecs?.Signature.FindConflict(signature);
        if (problem is not null || codecs is null)
        {
            problem ??= $"The handler uses the format {handler.Codecs.Signature.Format}, and the caller uses {signature.Format}. Set the same Format on both.";
            handler.LogRejection(Peer, problem);
            SendUnbound(id, problem, isIncompatible: authorization.RejectionReason is null); // a caller may still get a tag or a ticket
            return true;
        }

        if (handler.Leadership.IsCancellationRequested)
        {
            SendUnbound(id, HandlerDriver.StandbyText);
            return true;
        }

        var maxReplyBytes = Math.Min(signature.MaxMessageBytes, codecs.Signature.MaxMessageBytes);
        return Bind(new CallerBinding(this, id, handler, codecs, maxReplyBytes) { Authorization = authorization, SharesBinaryForm = codecs.Signature.SharesBinaryForm(signature) });
    }

    private bool Bind(CallerBinding binding)
    {
        var header = new PostcardWriter([]);
        header.WriteCount(binding.Handler.Options.MaxConcurrentCalls);
        binding.Codecs.Signature.Write(ref header);
        var bytes = header.ToArrayAndDispose();
        lock (server.Lock)
        {
            if (_bindings.Count == FunctionWire.MaxBindings || !_bindings.TryAdd(binding.Id, binding))
                return false;
            binding.Handler.Bindings.Add(binding);
            MaxBodyBytes = Math.Max(MaxBodyBytes, binding.Codecs.Signature.MaxMessageBytes);
            if (!binding.Handler.Serves(Peer))
                Unbind(binding, HandlerDriver.NotServedText);
            else
                Send(FunctionFrameKind.Bound, binding.Id, bytes);
        }

        return true;
    }

    private bool OnCall(ulong id, PeerInfo caller, ref PostcardReader header, ReadOnlySpan<byte> body)
    {
        var bindingId = header.ReadUInt64();
        var timeout = TimeSpan.FromMilliseconds(Math.Min(header.ReadUInt64(), FunctionWire.MaxTimeout.TotalMilliseconds));
        var traceParent = header.ReadString(FunctionWire.MaxTraceLength);
        var traceState = header.ReadString(FunctionWire.MaxTraceLength);
        if (!header.IsValid())
            return false;
        if (FindAuthorizedBinding(bindingId, caller) is not { } binding)
        {
            Send(FunctionFrameKind.Reply, id, [(byte)ReplyStatus.NotServed]);
            return true;
        }

        var now = Context.Now;
        return body.Length <= binding.Codecs.Signature.MaxMessageBytes && Admit(binding, new IncomingCall(binding.Handler, binding.Handler.Leadership)
        {
            Id = id,
            Session = this,
            Caller = caller,
            Codecs = binding.Codecs,
            Request = body.ToArray(),
            MaxReplyBytes = binding.MaxReplyBytes,
            SharesBinaryForm = binding.SharesBinaryForm,
            StartedAt = now,
            Deadline = now + timeout,
            Trace = ActivityContext.TryParse(traceParent, traceState.Length == 0 ? null : traceState, isRemote: true, out var trace) ? trace : default,
        });
    }

    private bool Admit(CallerBinding binding, IncomingCall call)
    {
        lock (server.Lock)
        {
            if (_calls.ContainsKey(call.Id))
                return false;
            if (call.Request.Length > FunctionWire.MaxInlineBytes && _earlyCancellations.Contains(call.Id))
                return true;
            if (binding.Handler.Admit(call, binding) is { } refusal)
            {
                if (refusal == ReplyStatus.NotServed)
                    Unbind(binding, HandlerDriver.StandbyText); // a stopping handler has no bindings left
                Send(FunctionFrameKind.Reply, call.Id, [(byte)refusal]);
                return true;
            }

            _calls.Add(call.Id, call);
        }

        call.Start();
        return true;
    }

    private CallerBinding? FindAuthorizedBinding(ulong id, PeerInfo caller)
    {
        CallerBinding? binding;
        lock (server.Lock)
        {
            if (!_bindings.TryGetValue(id, out binding) || Context.IsCurrent(binding.Authorization, caller.Entry))
                return binding;
        }

        var authorization = binding.Handler.Authorizer.Evaluate(caller.Entry);
        lock (server.Lock)
        {
            binding.Authorization = authorization;
            if (Explain(authorization) is not { } problem)
                return binding;
            Unbind(binding, problem);
            return null;
        }
    }

    private void OnCancel(ulong id)
    {
        if (_calls.Remove(id, out var call))
        {
            call.Cancel();
            return;
        }

        Withdraw(id);
        _earlyCancellations.Enqueue(id);
        if (_earlyCancellations.Count > MaxEarlyCancellations)
            _earlyCancellations.Dequeue();
    }

    private void OnBindingFrame(FunctionFrameKind kind, CallerBinding binding)
    {
        if (kind == FunctionFrameKind.Unbind)
            Unbind(binding, "");
        else if (kind == FunctionFrameKind.Wait)
            binding.Handler.Admission.OnWaiting(binding);
        else if (kind == FunctionFrameKind.Decline)
            binding.Handler.Admission.Remove(binding);
        binding.Handler.SendOffers();
    }

    private void SendUnbound(ulong id, string reason, bool isIncompatible = false)
    {
        Enqueue(FunctionFrameKind.Unbound, id, isIncompatible ? [FunctionWire.IncompatibleFlag] : [], FunctionWire.EncodeText(reason));
        Flush(isAlone: false);
    }
}

/// <summary>A handler's agreement to serve one caller, after the checks of its access, format and types.</summary>
internal sealed class CallerBinding(InboundSession session, ulong id, HandlerDriver handler, FunctionCodecs codecs, int maxReplyBytes)
{
    public InboundSession Session => session;

    public ulong Id => id;

    public HandlerDriver Handler => handler;

    public FunctionCodecs Codecs => codecs;

    public int MaxReplyBytes => maxReplyBytes;

    public bool SharesBinaryForm { get; init; }

    public LinkAuthorizer.LinkAuthorization Authorization { get; set; }
}
