//! The [parts](crate::replica::Replica#parts) that store the schedule of maintenance.

mod maintenance;

pub(crate) use maintenance::MaintenanceSchedule;
