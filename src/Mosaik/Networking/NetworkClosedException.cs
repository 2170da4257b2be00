using Mosaik.Primitives;

namespace Mosaik.Networking;

/// <summary>The node is stopping or has stopped. If it failed, the inner exception is the cause.</summary>
public class NetworkClosedException : MosaikException
{
    internal NetworkClosedException(Exception? innerException = null)
        : this("The network is closed: this node was disposed or has failed.", innerException)
    {
    }

    private protected NetworkClosedException(string message, Exception? innerException)
        : base(message, innerException)
    {
    }
}
