using Mosaik.Groups.Driver.Calls;
using Mosaik.Waiting;

namespace Mosaik.Groups.Driver;

// What calls do when their turn has come.
internal sealed partial class GroupDriver
{
    /// <summary>The committed cursor.</summary>
    public LogCursor Committed
    {
        get
        {
            Invariant.Holds(_loop.IsCurrent);
            return _core.Committed;
        }
    }

    /// <summary>The last entry in common with the leader, if the machine could not be rebuilt.</summary>
    public LogCursor? DivergedAt
    {
        get
        {
            Invariant.Holds(_loop.IsCurrent);
            return _core.DivergedAt;
        }
    }

    /// <summary>Submits commands.</summary>
    public void Submit(CommandCall call) => _calls.Submit(call, _batches.Filling);

    /// <summary>Asks a strong query.</summary>
    public void Ask(StrongQueryCall call)
    {
        _calls.Open(call);
        _core.Query(call, call.Query, isStrong: true, _context.Now, _batches.Filling);
    }

    /// <summary>Whether a query has to wait; it begins again when the node is online.</summary>
    public bool MustWait(GroupCall query)
    {
        if (_context.Options.AnswersBeforeOnline || Status.Current.Arrivals > 0)
            return false;
        _calls.AddEarly(query);
        return true;
    }
}
