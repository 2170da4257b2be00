using Mosaik.Quotas.Driver;

namespace Mosaik.Tests.Tables;

/// <summary>Lets a transaction's function act as another caller, so that a test can place a concurrent call exactly.</summary>
internal static class Outside
{
    public static T Run<T>(Func<T> call)
    {
        (var running, TransactionGuard.Running) = (TransactionGuard.Running, null);
        try
        {
            return call();
        }
        finally
        {
            TransactionGuard.Running = running;
        }
    }
}
