namespace Mosaik.Quic.Scheduling;

/// <summary>Specifies how pending datagrams are sent when a thread releases the endpoint's lock.</summary>
internal enum SendAction
{
    /// <summary>No action is needed, because there is nothing to send or another thread will send it.</summary>
    None,

    /// <summary>Runs the event loop on this thread to send the output.</summary>
    SendInline,

    /// <summary>Schedules the event loop on another thread.</summary>
    Schedule,
}
