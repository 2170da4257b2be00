using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Driver.Sharing;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Bonds;

/// <summary>An attempt to open a bond (a connection to another group member). Another thread can abort it with a close code.</summary>
internal sealed class DialAttempt(PeerId peer, long number) : IDisposable
{
    private readonly Lock _lock = new();
    private readonly CancellationTokenSource _cancellation = new();
    private Link? _link;
    private CloseCode? _abortCode;

    public PeerId Peer => peer;

    /// <summary>Distinguishes this attempt from other attempts to reach the same peer.</summary>
    public long Number => number;

    public CancellationToken Token => _cancellation.Token;

    /// <summary>Whether the most recently attached link was a stream on a connection that several groups share.</summary>
    public bool IsShared { get; private set; }

    /// <summary>Attaches the opened link. If the attempt has been aborted, it closes the link and returns false.</summary>
    public bool TryAttach(Link link)
    {
        IsShared = link.Connection is StreamConnection;
        lock (_lock)
        {
            if (_abortCode is null)
            {
                _link = link;
                return true;
            }
        }

        link.Abort(_abortCode.Value);
        return false;
    }

    /// <summary>Detaches the link, because it is being disposed or a bond now owns it.</summary>
    public void Detach()
    {
        lock (_lock)
            _link = null;
    }

    public void Abort(CloseCode code)
    {
        Link? link;
        lock (_lock)
        {
            if (_abortCode is not null)
                return;
            _abortCode = code;
            link = _link;
        }

        link?.Abort(code); // must precede the cancellation, which would close the link with Cancelled (102)
        _cancellation.Cancel();
    }

    public void Dispose() => _cancellation.Dispose();
}
