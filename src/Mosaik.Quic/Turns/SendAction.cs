namespace Mosaik.Quic.Turns;

/// <summary>What a thread does about pending output when it releases an endpoint's driver lock.</summary>
internal enum SendAction
{
    /// <summary>Nothing, because there is no output or another thread will send it.</summary>
    None,

    /// <summary>Runs the event loop on this thread to send the output.</summary>
    SendInline,

    /// <summary>Schedules the event loop on another thread.</summary>
    Schedule,
}
